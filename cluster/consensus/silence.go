package consensus

import (
	"encoding/binary"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"quorate/internal/mutant"
)

// campaignTimed marks the vote requests of a candidate that counts leases by the times in its votes.
// raft reads the context of a request only to find campaignTransfer, and never that of a vote
// (raft.go, Step), so voters of earlier versions ignore both.
const campaignTimed = "Timed"

// silence tracks how long a voter has not heard from a leader. Each vote carries that duration, so that a new
// leader knows when the leases of former leaders expire, however long the election took.
type silence struct {
	// since is no earlier than the last message of a leader that this voter may have answered, and
	// long is the time from then to the beginning of the present round of raft's work.
	since time.Time
	long  time.Duration

	// The state of this voter's election in term: its own silence, and the shortest silence in the votes that
	// it received.
	term       uint64
	own, least time.Duration
}

// measureSilence is called before each round of raft's work: after messages were taken in, and before
// they are answered.
func (v *Voter) measureSilence(now time.Time) {
	s := &v.silence
	switch {
	case v.contact:
		s.since, v.contact = now, false
	case s.since.IsZero() && mutant.On("silent before the start"):
		s.since = now.Add(-electionTicks * v.follow)
	case s.since.IsZero():
		s.since = now.Add(-v.cfg.Silent)
	}
	s.long = now.Sub(s.since)
	if st := v.rn.BasicStatus(); st.RaftState == raft.StateCandidate {
		s.begin(st.GetTerm())
		// A node that has heard no leader since its start reports no silence. Quorum may have been forced on
		// it, and the other partition then leads until its witness is taken over.
		if v.leader != raft.None || v.cfg.Witness {
			s.own = s.long
		}
	}
}

// begin resets the state of an earlier election.
func (s *silence) begin(term uint64) {
	if s.term != term {
		s.term = term
		s.own = 0
		s.least = 1<<63 - 1
	}
}

// stamp adds the silence in ms to votes, and marks vote requests as timed.
func (s *silence) stamp(ms []*raftpb.Message) {
	for _, m := range ms {
		switch typ := m.GetType(); {
		case typ == raftpb.MsgVoteResp:
			m.Context = binary.BigEndian.AppendUint64(nil, uint64(s.long.Milliseconds()))
		case (typ == raftpb.MsgPreVote || typ == raftpb.MsgVote) && len(m.GetContext()) == 0:
			m.Context = []byte(campaignTimed)
		}
	}
}

// noteVote records the silence in a vote, if raft will count the vote.
func (v *Voter) noteVote(m *raftpb.Message) {
	if m.GetType() != raftpb.MsgVoteResp || m.GetReject() {
		return
	}
	if st := v.rn.BasicStatus(); st.RaftState != raft.StateCandidate || st.GetTerm() != m.GetTerm() {
		return
	}
	s := &v.silence
	s.begin(m.GetTerm())
	if len(m.GetContext()) != 8 {
		s.least = 0 // a vote without a time proves no silence
	} else if !mutant.On("own silence alone") {
		s.least = min(s.least, time.Duration(binary.BigEndian.Uint64(m.GetContext()))*time.Millisecond)
	}
}

// ofElection returns Status.Silence for a term in which this voter has won.
func (s *silence) ofElection(term uint64) time.Duration {
	s.begin(term)
	return min(s.own, s.least)
}
