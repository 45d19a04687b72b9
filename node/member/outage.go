package member

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/rules/notify"
	"quorate/node/noded/keeperpb"
)

// nodedStatusTimeout is short, because a status is most needed when things hang.
const nodedStatusTimeout = time.Second

// HasQuorum reports whether this node sees a majority of the votes, and a leader.
func (m *Member) HasQuorum() bool { return m.LeaderNode() != 0 && m.Standing().Stands() }

// NodedStatus returns the status of this node's noded, or nil if it does not respond.
func (m *Member) NodedStatus() *keeperpb.StatusResponse {
	ctx, cancel := context.WithTimeout(m.Ctx, nodedStatusTimeout)
	defer cancel()
	res, err := m.Agent.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return nil
	}
	return res.Msg
}

// Observe returns what this node knows about an outage without asking another node.
func (m *Member) Observe() notify.Observation {
	votes := m.Votes()
	seen := notify.Observation{HasQuorum: m.HasQuorum(), Votes: votes.Have, TotalVotes: votes.Total}
	noded := m.NodedStatus()
	if noded == nil {
		return seen
	}
	seen.NodedResponds, seen.Active, seen.Epoch, seen.Holding = true, noded.State == "active", noded.NodeEpoch, noded.Holding
	if l := noded.Lapse; l != nil {
		seen.Lapse = notify.Lapse{
			ID: l.Id, Age: time.Duration(l.BeganMsAgo) * time.Millisecond, Over: l.Over,
			Held: time.Duration(l.HeldMs) * time.Millisecond, VMs: l.HeldMachines,
		}
	}
	return seen
}

// LapseOf returns the lapse in a status of noded, which may be nil. It returns nil unless the node runs without a lease from the leader.
func LapseOf(noded *keeperpb.StatusResponse) *answer.Lapse {
	if noded.GetState() != "active" || !noded.Holding && (noded.Lapse == nil || noded.Lapse.Over) {
		return nil
	}
	return &answer.Lapse{
		Node: noded.NodeId, Epoch: noded.NodeEpoch, Length: time.Duration(noded.Lapse.GetLengthMs()) * time.Millisecond,
		Holding: noded.Holding, HeldVMs: noded.Lapse.GetHeldMachines(), UnleasedVolumes: noded.UnleasedVolumes,
	}
}
