package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

func TestNetworkOfATemplateIsNotRemoved(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	n := b.Nodes[0]
	mustCall(t, n, &apipb.VirtualNetworkSetRequest{Name: "Office", Add: true, Bridge: new("br0")})
	mustCall(t, n, &apipb.VmCreateRequest{Name: "gold", MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})
	folder := filepath.Join(b.dir, Volume, "gold")
	settings, err := vm.Load(folder)
	b.must(nil, err)
	settings.Networks = []vm.Network{{Name: "Office", MAC: "52:54:00:00:00:01", Slot: 2}} // vm create would ask for the bridge
	text, err := settings.Encode()
	b.must(nil, err)
	b.must(nil, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
	mustCall(t, n, &apipb.VmTemplateRequest{Name: "gold"})
	_, err = b.api.VirtualNetworkRemove(t.Context(), connect.NewRequest(&apipb.VirtualNetworkRemoveRequest{Name: "office"}))
	if err == nil || !strings.Contains(err.Error(), "is used by gold") {
		t.Errorf("the removal of the network = %v, want a refusal that names the template", err)
	}
}
