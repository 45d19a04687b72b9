package sim

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// quorumCheck verifies that no voter, especially the witness, votes twice in a term, and that two sides never
// both have quorum: after an election, no majority follows the leader of an earlier term. It also verifies
// that a removed node has no vote, which would raise the majority without ever being cast.
type quorumCheck struct {
	w       *world
	votes   map[[2]uint64]uint64 // by voter and term: the candidate that got the vote
	elected map[uint64]elected   // by term
	lived   map[place]uint64     // by place: the latest witness that was stored there
	removed map[uint64]uint64    // by node: the entry of the log that removed it
	logs    map[place]uint64     // by place: the incarnation of the cluster that began the witness's log there
}

type elected struct {
	at time.Duration
	by string
}

// hosts is called when a node starts hosting a witness at a place. It fails if a later witness of the same
// incarnation has already used that place, because the log there is the later one's.
func (c *quorumCheck) hosts(by *clusterd, at place, voter uint64) {
	v := c.w.at(by.incarnation, voter)
	if later := c.lived[at]; later > v && later>>48 == v>>48 {
		c.w.fail("quorum", "%s takes the place of a witness for voter %d, which precedes it", by.n.name, voter)
	}
	c.lived[at] = v
}

// log is called when a witness starts with an empty log or resumes from an existing one.
func (c *quorumCheck) log(by *clusterd, at place, created bool) {
	if created {
		c.logs[at] = by.incarnation
	} else if began := c.logs[at]; began != by.incarnation {
		c.w.fail("quorum", "the witness on %s goes on from the log of incarnation %d, in incarnation %d", by.n.name, began, by.incarnation)
	}
}

func (c *quorumCheck) sent(by *clusterd, m *raftpb.Message) {
	n, term := by.n, c.w.at(by.incarnation, m.GetTerm())
	switch m.GetType() {
	case raftpb.MsgVoteResp:
		if !m.GetReject() {
			c.vote(n, m.GetFrom(), term, m.GetTo())
		}
	case raftpb.MsgVote:
		c.vote(n, m.GetFrom(), term, m.GetFrom())
	}
}

func (c *quorumCheck) vote(n *node, voter, term, who uint64) {
	k := [2]uint64{voter, term}
	if have, ok := c.votes[k]; ok && have != who {
		c.w.fail("quorum", "%s, on %s, votes for %s in term %d, and has voted for %s", voterName(voter), n.name, voterName(who), term&(1<<48-1),
			voterName(have))
	}
	c.votes[k] = who
}

// slack allows for rounding when times are converted between clocks.
const slack = 2 * time.Millisecond

func (c *quorumCheck) seen(v *voter) {
	st := v.v.Status()
	for _, id := range st.Voters {
		at, applied := c.removed[id], c.w.at(v.db.incarnation, st.Applied)
		if at != 0 && at>>48 == applied>>48 && at <= applied {
			c.w.fail("quorum", "s%d was removed from the cluster, and has a vote still, as %s knows it", id, v.db.by)
		}
	}
	if !st.IsLeader {
		return
	}
	now := c.w.at(v.c.incarnation, st.Term)
	if _, ok := c.elected[now]; !ok {
		c.elected[now] = elected{at: c.w.e.now, by: v.db.by}
	}
	if st.LastQuorum.IsZero() {
		return
	}
	begun := v.c.n.when(st.LastQuorum)
	for term, e := range c.elected {
		if term > now && term>>48 == now>>48 && e.at+slack < begun {
			c.w.fail("quorum", "a majority followed %s, of term %d, after %v; but since %v %s leads in term %d",
				v.db.by, st.Term, begun, e.at, e.by, term&(1<<48-1))
		}
	}
}
