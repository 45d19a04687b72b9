package clusterd

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
)

const (
	// reliableHandoverFormat is the first database format whose programs can stop as the leader at no cost to the other nodes' leases.
	reliableHandoverFormat = 17
	// reliefCheckEvery is how often a node checks whether it should relieve the leader.
	reliefCheckEvery = 250 * time.Millisecond
	// reliefRetryAfter is the pause after the first request for the leadership. It is long, and doubles with each request, since a transfer
	// that fails keeps the leader from accepting commands for an election timeout (raft.go, stepLeader, leadTransferee).
	reliefRetryAfter = 15 * time.Second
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

// relieveEarlierLeader takes the leadership from a node of an earlier release, once. Such a leader sometimes stops without a handover,
// and the other nodes then lose their leases. So it must not lead when it is upgraded.
func (m *part) relieveEarlierLeader() {
	var pace reliefPace
	for {
		st := m.raft.Status()
		var upgraded, due bool
		m.db.View(func(s *pb.State) {
			upgraded = cluster.FormatOf(s) >= reliableHandoverFormat
			due = shouldRelieve(s, st)
		})
		if upgraded || st.IsLeader {
			return
		}
		if due && pace.admit(time.Now()) {
			m.log.Info("asking the leader, which has an earlier version, to hand over", zap.Uint64("leader", st.Leader))
			m.raft.Transfer(m.id.NodeID) // a follower forwards this to its leader (raft.go, stepFollower)
		}
		select {
		case <-m.ctx.Done():
			return
		case <-m.n.ended: // a node that stops grants no leases, so it must not become the leader
			return
		case <-time.After(reliefCheckEvery):
		}
	}
}

// reliefPace spaces the requests for the leadership.
type reliefPace struct {
	next  time.Time
	pause time.Duration
}

// admit reports whether a request may be made now, and if so counts it.
func (p *reliefPace) admit(now time.Time) bool {
	if now.Before(p.next) {
		return false
	}
	p.pause = max(2*p.pause, reliefRetryAfter)
	p.next = now.Add(p.pause)
	return true
}

// shouldRelieve reports whether the node whose voter has the status st is ready to lead, and follows a node of an earlier release.
func shouldRelieve(s *pb.State, st consensus.Status) bool {
	leader := s.GetNodes()[st.Leader]
	if leader.GetFacts() == nil || cluster.FormatOfNode(leader) >= reliableHandoverFormat {
		return false
	}
	isUp := s.GetNodes()[st.ID].GetState() == pb.NodeState_NODE_STATE_UP
	return isUp && !st.Changing && slices.Contains(st.Voters, st.ID)
}
