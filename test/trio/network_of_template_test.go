package trio

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestNetworkOfATemplateIsNotRemoved(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	n := b.Nodes[0]
	mustCall(t, n, &apipb.VirtualNetworkSetRequest{Name: "Office", Add: true, Bridge: new("br0")})
	mustCall(t, n, &apipb.VmCreateRequest{Name: "gold", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20, Networks: []string{"Office"}})
	mustCall(t, n, &apipb.VmTemplateRequest{Name: "gold"})
	_, err := b.api.VirtualNetworkRemove(t.Context(), connect.NewRequest(&apipb.VirtualNetworkRemoveRequest{Name: "office"}))
	if err == nil || !strings.Contains(err.Error(), "is used by gold") {
		t.Errorf("the removal of the network = %v, want a refusal that names the template", err)
	}
}
