package servers

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/node/localdb"
	"quorate/node/member"
)

// TestResumedCreationSkipsAddressProbe checks that a resumed creation does not probe the address that the
// cluster already holds.
func TestResumedCreationSkipsAddressProbe(t *testing.T) {
	m := &member.Member{DB: localdb.New()}
	m.DB.View(func(s *pb.State) { s.Cluster = &pb.Cluster{Name: "c", Address: "192.168.100.200"} })
	for _, ip := range []string{"", "192.168.100.200"} {
		if err := (&Handlers{}).checkCreate(t.Context(), &apipb.CreateRequest{Name: "c", Ip: ip}, m); err != nil {
			t.Errorf("--ip %q: %v", ip, err)
		}
	}
}

// TestNodeOfAnOlderVersionKeepsTheFormat checks that a cluster starts in the newest format that all its nodes
// support.
func TestNodeOfAnOlderVersionKeepsTheFormat(t *testing.T) {
	for want, others := range map[uint32][]*member.Enrollee{
		cluster.Format: {{About: &apipb.NodeDescription{Format: cluster.Format + 1}}},
		cluster.Format - 1: {
			{About: &apipb.NodeDescription{Format: cluster.Format}}, {About: &apipb.NodeDescription{Format: cluster.Format - 1}},
		},
	} {
		if got, err := commonFormat(others); got != want || err != nil {
			t.Errorf("commonFormat = %d, %v, want %d", got, err, want)
		}
	}
	older := []*member.Enrollee{{Node: &peer.Node{Name: "s2"}, About: &apipb.NodeDescription{Format: cluster.PreviousFormat - 1}}}
	if _, err := commonFormat(older); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("commonFormat with a node before the previous release = %v, want a refusal", err)
	}
}

func TestEmptyNodeIsRefused(t *testing.T) {
	for _, empty := range []string{"", " \t"} {
		_, err := (&Handlers{}).openAll(t.Context(), []string{"s1", empty}, nil)
		if err == nil || !strings.Contains(err.Error(), "--node is empty") {
			t.Errorf("--node s1 --node %q: %v, want an error that the value is empty", empty, err)
		}
	}
}

// TestLeavingNodeIsNotAMember checks that a leaving node is refused, because it would be gone by the end of
// the command.
func TestLeavingNodeIsNotAMember(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Nodes = map[uint64]*pb.Node{2: {Id: 2, Name: "s2"}, 3: {Id: 3, Name: "s3", Leaving: true}}
	})
	if err := checkNodeStays(m, 2); err != nil {
		t.Error(err)
	}
	if err := checkNodeStays(m, 3); err == nil || !strings.Contains(err.Error(), "s3 is leaving the cluster") {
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
	if err := allCameUp(t.Context(), m, time.Millisecond); err == nil || !strings.Contains(err.Error(), "clusterctl node evict s2") {
		t.Errorf("AllCameUp = %v, want an error that suggests evicting s2", err)
	}
	m.DB.View(func(s *pb.State) { s.Nodes[2].State = pb.NodeState_NODE_STATE_UP })
	if err := allCameUp(t.Context(), m, time.Millisecond); err != nil {
		t.Error(err)
	}
}
