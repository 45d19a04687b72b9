package trio

import (
	"testing"

	"quorate/cluster/api/apipb"
)

func TestRestartLeavesNoChangeWaiting(t *testing.T) {
	t.Parallel()
	b := drainBench{newBackupBench(t), t}
	n := b.Nodes[0]
	b.createOn("web", Volume, "")
	mustCall(t, n, &apipb.VmAddRequest{Name: "web"})
	mustCall(t, n, &apipb.VmStartRequest{Name: "web", Wait: true})
	shown := func() *apipb.GroupInfo {
		return mustCall(t, n, &apipb.VmShowRequest{Name: "web"})[0].(*apipb.VmShowResponse).Group
	}
	mustCall(t, n, sizeChange("web", &apipb.VmSet{MemoryMib: new(int64(48))}))
	b.Until("the node has just read the settings", func() bool { return shown().NextMemoryMib == 48 })
	mustCall(t, n, sizeChange("web", &apipb.VmSet{MemoryMib: new(int64(32))}))
	mustCall(t, n, &apipb.VmControlRequest{Name: "web", Operation: "restart", Wait: true})
	mustCall(t, n, &apipb.CheckpointCreateRequest{Name: "web"}) // the node's agent has looked at the new process by then
	if g := shown(); g.MemoryMib != 32 || g.NextMemoryMib != 0 {
		t.Errorf("the VM has %d MiB, and %d at its next start; want 32 and no change", g.MemoryMib, g.NextMemoryMib)
	}
}
