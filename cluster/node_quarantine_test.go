package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestQuarantinedNodeLeavesItsGroupsToOthers checks that a quarantined node does not come up while another
// node is about to take over one of its VMs, because it would start the VM itself.
func TestQuarantinedNodeLeavesItsGroupsToOthers(t *testing.T) {
	p := newPlay(t)
	for _, line := range []string{"cluster s1=1024 s2=8192 s3=1024", "vm web 512 s2", "kill s2", "wait 4s"} {
		p.line(line)
	}
	n := p.State().Nodes[2]
	if n.Fence.GetDoneMs() == 0 || p.State().Groups["web"].Owner != 2 {
		t.Fatalf("killed node = %v, want it fenced and still the owner of web", n)
	}
	comes := func() bool {
		for _, a := range p.Act(Local{Node: 2, Keeper: true, WallMS: p.now.UnixMilli()}) {
			if r, is := a.(Report); is && r.Command.GetNodeUp() != nil {
				return true
			}
		}
		return false
	}
	if !comes() {
		t.Error("a node that is not quarantined does not come up")
	}
	n.QuarantinedMs = p.now.UnixMilli()
	if comes() {
		t.Error("the quarantined node comes up although s1 can take over its VM")
	}
	p.State().Cluster.Shutdown = &pb.Shutdown{Phase: pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN}
	if !comes() {
		t.Error("the quarantined node does not come up in a cluster that is shut down, where no node takes over its VM")
	}
	p.State().Cluster.Shutdown = nil
	p.State().Groups["web"].MemoryMib = 4096
	if !comes() {
		t.Error("the quarantined node does not come up although no other node can take over its VM")
	}
}
