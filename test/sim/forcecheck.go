package sim

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"quorate/cluster/consensus"
)

// forceCheck verifies the invariants of forced quorum. A new incarnation of the cluster starts from one
// node's log, and all other checks apply per incarnation. The new incarnation must contain every committed
// entry that this node had applied or acknowledged; only entries that were committed without it may be lost.
// A node that has promised to follow an incarnation must send no more messages in an earlier one.
type forceCheck struct {
	w    *world
	said map[uint64]said // by node: the latest log position that it acknowledged
}

type said struct{ incarnation, term, index uint64 }

// sent is called with each message of a voter.
func (c *forceCheck) sent(by *clusterd, m *raftpb.Message) {
	n := by.n
	if by.incarnation < n.promised {
		c.w.fail("force", "%s has promised to follow incarnation %d, and speaks in %d: %v", n.name, n.promised, by.incarnation, m.GetType())
	}
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() || m.GetFrom() != n.id {
		return
	}
	now := said{by.incarnation, m.GetTerm(), m.GetIndex()}
	if was := c.said[n.id]; was.incarnation != now.incarnation || was.term != now.term || was.index < now.index {
		c.said[n.id] = now
	}
}

// forced is called when a new incarnation's log has replaced a node's log. state and applied describe the old
// log, and r is the new database.
func (c *forceCheck) forced(n *node, before, applied uint64, state consensus.State, r forcedReplica) {
	w, s := c.w, r.db.State()
	has := map[uint64]uint64{}
	for _, e := range state.Entries {
		if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 || r.applied[e.GetIndex()] == e.GetTerm() {
			has[e.GetIndex()] = e.GetTerm()
		}
	}
	first := state.Snapshot.GetMetadata().GetIndex() + 1
	acked, kept := c.said[n.id], true
	for i := first; ; i++ {
		e, committed := w.checks.log.entries[w.at(before, i)]
		if !committed {
			break
		}
		must := i <= applied || acked.incarnation == before && i <= acked.index && e.term <= acked.term
		if kept = kept && has[i] == e.term; !kept && must {
			w.fail("force", "entry %d of term %d was committed, and %s, which had it, begins incarnation %d without it",
				i, e.term, n.name, s.Cluster.Incarnation)
		}
		if !kept {
			w.done.Lost++
		}
	}
	if s.Cluster.Incarnation <= before {
		w.fail("force", "%s begins incarnation %d after %d", n.name, s.Cluster.Incarnation, before)
	}
	w.done.Forced++
	if s.Cluster.Incarnation > w.incarnation {
		w.incarnation, w.forcedOn = s.Cluster.Incarnation, n
	}
	w.checks.history.begins(s)
	w.e.after(20*time.Second, nil, func() { w.removeLeftOut(s) })
}

// twoClusters reports whether two nodes with leases from different incarnations may legitimately both be
// active. Forcing quorum cannot prevent this: a surviving old majority that has not heard of the new
// incarnation is still a cluster on the same volumes. A node that has promised to follow the new incarnation
// is not excused, nor is one in a script, which leaves no old majority.
func (w *world) twoClusters(a *node, inA uint64, b *node, inB uint64) bool {
	if inA > inB {
		a = b
		inA, inB = inB, inA
	}
	if inA == inB || a.promised >= inB || w.opt.script != nil {
		return false
	}
	w.done.TwoClusters++
	return true
}

// in returns the incarnation of the node's current or last lease.
func (n *node) in() uint64 {
	if n.noded == nil {
		return 0
	}
	return n.noded.in
}

// at combines an incarnation with a term or index into a key that is unique across incarnations.
func (w *world) at(incarnation, x uint64) uint64 {
	n, known := w.incarnations[incarnation]
	if !known {
		n = uint64(len(w.incarnations))
		w.incarnations[incarnation] = n
	}
	return n<<48 | x
}
