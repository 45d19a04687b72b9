package csv

import (
	"testing"
	"time"
)

// TestSilenceIsPerRecall checks that a node is silent if it leaves any one recall unanswered, but not if it
// answers successive recalls.
func TestSilenceIsPerRecall(t *testing.T) {
	leases := NewLeases()
	for _, n := range []NodeID{1, 2} {
		for ino := range uint64(3) {
			leases.Grant(n, ino, Shared)
		}
	}
	var s Silence
	tick := func() map[NodeID]time.Duration {
		s.Tick(leases.Owing(), time.Second)
		return s.Of()
	}
	if got := tick(); len(got) != 0 {
		t.Fatalf("silence before any recall = %v, want none", got)
	}
	leases.Blockers(3, 0, Exclusive) // both nodes get a recall, which is pending from the first poll
	tick()
	for i := range 5 {
		seen := leases.Grant(1, 1, Shared)
		leases.Settle(1, 0, None, seen) // node 1 responds, and gets another recall
		leases.Settle(1, 1, None, seen)
		leases.Grant(1, 1, Shared)
		leases.Blockers(3, 1, Exclusive)
		got := tick()
		if want := time.Duration(i+1) * time.Second; got[1] != 0 || got[2] != want {
			t.Fatalf("silence after %d s = %v, want 0 for node 1 and %v for node 2", i+1, got, want)
		}
	}
	leases.Settle(2, 0, None, ^uint64(0))
	if got := tick(); got[2] != 0 {
		t.Fatalf("the node has answered its recall, but is considered silent for %v", got[2])
	}
	leases.Drop(2)
	if _, ok := tick()[2]; ok {
		t.Fatal("a node without leases has an unanswered recall")
	}
}
