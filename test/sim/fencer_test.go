package sim

import (
	"slices"
	"testing"
	"time"
)

// fencedAfter makes a node that does not use the last volume the leader of three, and gives it to harm. Then it cuts the
// power of that volume's coordinator, which must be fenced on all volumes within ten seconds.
func fencedAfter(t *testing.T, harm func(w *world, leader *node, l *lun)) {
	t.Helper()
	var leader, victim *node
	checked := false
	script := func(w *world) {
		l := w.volumes[len(w.volumes)-1]
		w.e.after(90*time.Second, nil, func() { // when the coordinators are spread over the nodes
			first := w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.clusterd.leading().IsLeader })]
			s := first.clusterd.db.State()
			victim = w.node(s.Volumes[l.name].Coordinator)
			leader = w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n != victim && len(n.machines) == 0 })]
			voter := first.clusterd.v
			voter.do(func() { voter.v.Transfer(leader.id) })
		})
		w.e.after(100*time.Second, nil, func() { harm(w, leader, l) })
		w.e.after(130*time.Second, nil, func() { victim.powerOff() })
		w.e.after(140*time.Second, nil, func() {
			checked = true
			n := leader.clusterd.db.State().Nodes[victim.id]
			if n.Fence.GetFencer() != leader.id || !isFenced(n) {
				t.Errorf("fence of %s = %v, want it given to %s and complete", victim.name, n.Fence, leader.name)
			}
		})
	}
	r := Run(Options{Seed: 1, Nodes: 3, Groups: 1, Length: 141 * time.Second, script: script})
	if r.Violation != nil || !checked {
		t.Fatalf("the run ended early: %v", r.Violation)
	}
}

func TestLeaderWithoutAPathHoldsUpNoFence(t *testing.T) {
	fencedAfter(t, func(_ *world, leader *node, l *lun) { leader.pathLost[l] = true })
}

// The target ties keys to sessions, and the leader sends no write that would register its key again.
func TestIdleLeaderFencesAfterTheLossOfItsSession(t *testing.T) {
	fencedAfter(t, func(w *world, leader *node, l *lun) {
		l.forgets = true
		leader.pathLost[l] = true
		w.e.after(2*commandTimeout, nil, func() { delete(leader.pathLost, l) })
	})
}
