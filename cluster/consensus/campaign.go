package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
)

const (
	// campaignEvery is the number of ticks after which a participant in an election starts a new one. Each
	// voter adds its rank, so that a split vote is not repeated.
	campaignEvery = 2
	// startTicks is the number of ticks after its start at which a voter without a leader campaigns. By then
	// a live leader has reached it, or that leader's followers refuse the pre-vote.
	startTicks = 2
	// hostTicks is the number of ticks for which a leader must be silent before the witness's host campaigns.
	// A host that took the witness from the leader has seen no heartbeat for the challenge window, which is
	// at least that long.
	hostTicks = 7
)

// campaignIfDue starts an election when it is this voter's turn, which is usually before raft's own timer
// fires.
func (c *Core) campaignIfDue(witnessCame bool) {
	rank, may := c.rank()
	if !may || c.Leader() || c.ticksWithoutLeader() < c.campaignDelay(rank) {
		return
	}
	// A pre-vote changes nothing, and is ignored by a voter whose own timeout expires slightly later. So it
	// is repeated on each tick until all timeouts have expired, and when the witness arrives.
	early := witnessCame || c.ticksWithoutLeader() <= electionTicks+campaignEvery
	if early && c.rn.BasicStatus().RaftState == raft.StatePreCandidate || c.sinceHup >= campaignEvery+rank {
		c.sinceHup = 0
		_ = c.rn.Campaign()
	}
}

// campaignIfOnlyVoter elects a witness that is the only voter. No node can campaign then, and raft's own timer would begin after the
// takeover, so the nodes' leases would expire before it fires.
func (c *Core) campaignIfOnlyVoter() {
	alone := slices.Equal(c.conf.GetVoters(), []uint64{c.cfg.ID}) && len(c.conf.GetVotersOutgoing()) == 0
	if alone && c.rn.BasicStatus().RaftState == raft.StateFollower {
		_ = c.rn.Campaign()
	}
}

// campaignDelay returns the number of leaderless ticks after which this voter campaigns. Two ranks share a tick:
// the voter whose tick comes later gets the other's vote.
func (c *Core) campaignDelay(rank int) int {
	switch {
	case c.leader == raft.None:
		return startTicks + rank
	case c.hosting && c.lostQuorum && c.leader == c.cfg.ID:
		return 0 // it has already led without a majority for an election timeout, and the leases do not last for a second one
	case c.hosting:
		return hostTicks
	}
	return electionTicks + (rank-1)/2
}

// rank returns this voter's turn to campaign after the leader goes silent. Nodes campaign in order to avoid
// split votes. The witness's host goes first, because it already has two votes. Non-voters leave elections to
// raft.
func (c *Core) rank() (rank int, may bool) {
	if c.hosting {
		return 0, true
	}
	rank = 1
	for _, id := range c.conf.GetVoters() {
		if id < c.cfg.ID && id != c.leader {
			rank++
		}
	}
	return rank, slices.Contains(c.conf.GetVoters(), c.cfg.ID)
}
