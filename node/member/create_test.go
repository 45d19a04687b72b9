package member

import (
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// TestLeavingNodeIsNotAMember checks that a leaving node is refused, because it would be gone by the end of
// the command.
func TestLeavingNodeIsNotAMember(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Nodes = map[uint64]*pb.Node{2: {Id: 2, Name: "s2"}, 3: {Id: 3, Name: "s3", Leaving: true}}
	})
	if err := m.Stays(2); err != nil {
		t.Error(err)
	}
	if err := m.Stays(3); err == nil || !strings.Contains(err.Error(), "s3 is leaving the cluster") {
		t.Errorf("Stays for a leaving node = %v, want an error that s3 is leaving", err)
	}
}

// TestNodeThatNeverJoinedIsNamed checks that the error names a node that never joined, with the remedy.
func TestNodeThatNeverJoinedIsNamed(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Nodes = map[uint64]*pb.Node{
			1: {Id: 1, Name: "s1", State: pb.NodeState_NODE_STATE_UP},
			2: {Id: 2, Name: "s2", State: pb.NodeState_NODE_STATE_DOWN, Fence: &pb.Fence{Reason: cluster.ReasonJoining}},
		}
	})
	m.Ctx = t.Context()
	if err := m.AllCameUp(t.Context(), time.Millisecond); err == nil || !strings.Contains(err.Error(), "clusterctl node evict s2") {
		t.Errorf("AllCameUp = %v, want an error that suggests evicting s2", err)
	}
	m.DB.View(func(s *pb.State) { s.Nodes[2].State = pb.NodeState_NODE_STATE_UP })
	if err := m.AllCameUp(t.Context(), time.Millisecond); err != nil {
		t.Error(err)
	}
}
