package clusterd

import (
	"context"
	"slices"
	"time"

	"quorate/cluster/consensus"
)

// handOver transfers leadership to another node before shutdown.
func (m *part) handOver() {
	st := m.raft.Status()
	if !st.IsLeader {
		return
	}
	ctx, cancel := context.WithTimeout(m.ctx, m.timings().Long.Election)
	defer cancel()
	for _, other := range st.Members { // in ID order
		if id := other.ID; id != m.id.NodeID && id < consensus.FirstWitness && other.Active && slices.Contains(st.Voters, id) {
			m.transferLeadership(ctx, id)
			return
		}
	}
}

// transferLeadership transfers leadership to a voter, and waits until this node is no longer the leader.
func (m *part) transferLeadership(ctx context.Context, to uint64) {
	m.raft.Transfer(to)
	for {
		changed := m.raft.Changed()
		if !m.raft.Status().IsLeader {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// leadsOtherNodes reports whether this node or its witness leads, and another node follows.
func (m *part) leadsOtherNodes() bool {
	if !m.leaderStatus().IsLeader {
		return false
	}
	for id, heard := range m.transport.Heard() {
		if id != m.id.NodeID && m.timings().Long.Follows(time.Now(), heard) {
			return true
		}
	}
	return false
}
