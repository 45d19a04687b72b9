package clusterd

import (
	"slices"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
)

func TestOnlyAReadyNodeRelievesOnlyAnEarlierLeader(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*pb.State, *consensus.Status)
		want   bool
	}{
		{"a leader of the third release", func(*pb.State, *consensus.Status) {}, true},
		{"a leader that reports no format", func(s *pb.State, _ *consensus.Status) { s.Nodes[1].Facts.Format = 0 }, true},
		{"a leader of this version", func(s *pb.State, _ *consensus.Status) { s.Nodes[1].Facts.Format = cluster.Format }, false},
		{"a leader that has reported nothing", func(s *pb.State, _ *consensus.Status) { s.Nodes[1].Facts = nil }, false},
		{"no leader", func(_ *pb.State, st *consensus.Status) { st.Leader = 0 }, false},
		{"a leading witness", func(_ *pb.State, st *consensus.Status) { st.Leader = consensus.FirstWitness }, false},
		{"a node that is down", func(s *pb.State, _ *consensus.Status) { s.Nodes[2].State = pb.NodeState_NODE_STATE_DOWN }, false},
		{"a node without a vote", func(_ *pb.State, st *consensus.Status) { st.Voters = []uint64{1} }, false},
		{"votes that are changing", func(_ *pb.State, st *consensus.Status) { st.Changing = true }, false},
	} {
		s := &pb.State{Nodes: map[uint64]*pb.Node{
			1: {Id: 1, State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{Format: 16}},
			2: {Id: 2, State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{Format: cluster.Format}},
		}}
		st := consensus.Status{ID: 2, Leader: 1, Voters: []uint64{1, 2, consensus.FirstWitness}}
		c.change(s, &st)
		if got := shouldRelieve(s, st); got != c.want {
			t.Errorf("shouldRelieve with %s = %v, want %v", c.name, got, c.want)
		}
	}
}

func TestNodeThatCannotWinAsksEverLessOften(t *testing.T) {
	var pace reliefPace
	var asked []int
	began := time.Now()
	for second := range 3600 {
		if pace.admit(began.Add(time.Duration(second) * time.Second)) {
			asked = append(asked, second)
		}
	}
	if want := []int{0, 15, 45, 105, 225, 465, 945, 1905}; !slices.Equal(asked, want) {
		t.Errorf("the node asked in the seconds %v of an hour, want %v", asked, want)
	}
}
