package consensus

import (
	"slices"
	"testing"
	"time"
)

// TestTwoWitnessesHaveGenerationsOfTheirOwn checks that both witnesses are routed during a replacement, and
// that the new witness's low generation is not considered outdated.
func TestTwoWitnessesHaveGenerationsOfTheirOwn(t *testing.T) {
	const old, next = FirstWitness, FirstWitness + 1
	r := NewRoutes(1)
	r.Receive(time.Unix(1, 0), 2, []Hosted{{old, 9}}, nil, 0)
	r.Receive(time.Unix(1, 0), 3, []Hosted{{next, 1}}, nil, 0)
	for voter, want := range map[uint64]struct{ node, generation uint64 }{old: {2, 9}, next: {3, 1}} {
		nodes, local := r.Targets(voter, []uint64{2, 3})
		if got := r.Generation(voter, 0); local || !slices.Equal(nodes, []uint64{want.node}) || got != want.generation {
			t.Errorf("route of witness %d = nodes %v with generation %d, want remote node %d with generation %d",
				voter, nodes, got, want.node, want.generation)
		}
	}
	r.SetHosting(next, 2)
	if _, local := r.Targets(next, nil); !local || r.Generation(next, 0) != 2 {
		t.Errorf("after SetHosting, the new witness is local = %v with generation %d, want true and 2", local, r.Generation(next, 0))
	}
	if nodes, _ := r.Targets(old, nil); !slices.Equal(nodes, []uint64{2}) {
		t.Errorf("Targets of the old witness = %v, want [2]", nodes)
	}
}
