package consensus

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// A voter that is elected during joint consensus may be one that loses its vote. It steps down when the joint configuration ends, and the
// remaining voters may not yet know that this is committed. They then ask the former voters, which refuse if their logs are longer, and
// cannot lead either. So a refusal names a committed entry. raft, and thus earlier versions, ignore these two fields of a refusal.

func isRefusedVote(m *raftpb.Message) bool {
	return m.GetReject() && (m.GetType() == raftpb.MsgPreVoteResp || m.GetType() == raftpb.MsgVoteResp)
}

// addCommit adds the last applied entry to refused votes, and drops the response to the message of learnCommit.
func (c *Core) addCommit(ms []*raftpb.Message) []*raftpb.Message {
	for _, m := range ms {
		if !isRefusedVote(m) {
			continue
		}
		if term, err := c.store.Term(c.applied); err == nil {
			m.Commit, m.LogTerm = new(c.applied), new(term)
		}
	}
	isToNobody := func(m *raftpb.Message) bool { return m.GetTo() == raft.None }
	if slices.ContainsFunc(ms, isToNobody) {
		return slices.DeleteFunc(slices.Clone(ms), isToNobody)
	}
	return ms
}

// learnCommit commits up to the entry that a refusal names. Two logs that have an entry with the same index and term are equal up to it
// (the Raft paper, section 5.3). raft learns of a commit only from a leader's message, so it gets an empty append from no leader. raft
// compares that with its whole log, in which an entry that is not written yet may have replaced the stored one. It would trust a heartbeat.
func (c *Core) learnCommit(m *raftpb.Message) error {
	if !isRefusedVote(m) || len(c.conf.GetVotersOutgoing()) == 0 {
		return nil
	}
	status := c.rn.BasicStatus()
	term, err := c.store.Term(m.GetCommit())
	hasEntry := err == nil && term == m.GetLogTerm()
	if !hasEntry || status.Lead != raft.None || m.GetCommit() <= status.GetCommit() {
		return nil
	}
	return c.rn.Step(&raftpb.Message{
		Type: raftpb.MsgApp.Enum(), To: m.To, Term: new(status.GetTerm()), Index: m.Commit, LogTerm: m.LogTerm, Commit: m.Commit,
	})
}
