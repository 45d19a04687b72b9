package answer

import (
	"fmt"
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// problemLines returns the problems of a status, one per line.
func problemLines(s *apipb.StatusResponse) (text string) {
	for _, p := range Problems(s) {
		text += fmt.Sprintf("%s: %s | %s\n", p.Severity, p.Text, p.Remedy)
	}
	return text
}

func TestProblemsOfNodes(t *testing.T) {
	kvm := &apipb.NodeInfo{Name: "s1", State: "up", Accelerator: "kvm"}
	tcg := &apipb.NodeInfo{Name: "s2", State: "up", Accelerator: "tcg", AcceleratorNote: "no /dev/kvm"}
	for _, c := range []struct {
		nodes []*apipb.NodeInfo
		want  string // expected prefix; empty for no problem
	}{
		{[]*apipb.NodeInfo{kvm, tcg}, "warning: s2 has no KVM: no /dev/kvm"},
		{[]*apipb.NodeInfo{tcg, tcg}, ""},
		{[]*apipb.NodeInfo{kvm, {State: "up", Accelerator: "tcg", AcceleratorNote: cluster.NoteConfiguredTCG}}, ""},
		{[]*apipb.NodeInfo{{Name: "s2", State: "up", DiskFault: "it is full"}}, "warning: s2 cannot write to its system disk: it is full"},
		{[]*apipb.NodeInfo{{Name: "s2", State: "down", Reason: cluster.ReasonDrainedStop}}, "warning: s2 is offline"},
		{[]*apipb.NodeInfo{{Name: "s2", State: "down", Reason: "s2 has not answered"}}, "error: s2 is down"},
	} {
		if got := problemLines(&apipb.StatusResponse{Nodes: c.nodes}); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v: got %q, want %q", c.nodes, got, c.want)
		}
	}
}

func TestNodeThatHasAllVotesDoesNotReportLostQuorum(t *testing.T) {
	quorum := &apipb.QuorumInfo{State: "ok", Have: 3, Needed: 2, Total: 3}
	got := problemLines(&apipb.StatusResponse{Stale: true, AnsweredBy: "s2", Quorum: quorum})
	if !strings.HasPrefix(got, "warning: s2 has not reached a leader yet") || strings.Contains(got, "force") {
		t.Errorf("problems = %q, want a warning about the missing leader and no advice to force quorum", got)
	}
}

func TestOfflineWitnessIsNotToBeReplacedAtOnce(t *testing.T) {
	got := problemLines(&apipb.StatusResponse{Quorum: &apipb.QuorumInfo{Witness: &apipb.Witness{State: "offline"}}})
	if !strings.Contains(got, "returns automatically") || !strings.Contains(got, "permanently lost: clusterctl quorum set") {
		t.Errorf("problems = %q, want advice to replace the witness only if it is permanently lost", got)
	}
}

func TestReasonOfADownNodeHasNoOutdatedDuration(t *testing.T) {
	for stored, want := range map[string]string{
		"s2 has not answered for 1.5 s":                                "s2 has not answered",
		"s2 has not answered for 1m2s; gossip also reports it as dead": "s2 has not answered; gossip also reports it as dead",
		"s2 has not renewed its lease for 2.5 s":                       "s2 has not renewed its lease",
		"s2 has had no path to Volume 1, which it uses, for 8 s":       "s2 has had no path to Volume 1, which it uses",
		"it was fenced for a test":                                     "it was fenced for a test",
	} {
		s := &pb.State{Cluster: &pb.Cluster{}}
		down := Node(s, &pb.Node{State: pb.NodeState_NODE_STATE_DOWN, Fence: &pb.Fence{Reason: stored}}, true)
		held := Node(s, &pb.Node{State: pb.NodeState_NODE_STATE_UP, Held: stored}, true)
		if down.Reason != want || held.Reason != want {
			t.Errorf("got %q and %q, want %q", down.Reason, held.Reason, want)
		}
	}
}
