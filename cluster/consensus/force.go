package consensus

import (
	"go.etcd.io/raft/v3/raftpb"

	"quorate/internal/mutant"
)

// Forced returns the initial snapshot of a log in which voter is the only voter. It replays s into the empty
// state machine m, and then calls renew to modify m. Entries beyond the known commit index are applied too,
// because they may have been committed. The new log starts after the end of the old one.
func Forced(s State, m Machine, voter uint64, renew func()) (*raftpb.Snapshot, error) {
	if err := m.Restore(s.Snapshot.GetData()); err != nil {
		return nil, err
	}
	meta := s.Snapshot.GetMetadata()
	index, term := meta.GetIndex(), max(s.Hard.GetTerm(), meta.GetTerm())
	for _, e := range s.Entries {
		index, term = e.GetIndex(), max(term, e.GetTerm())
		if mutant.On("force forgets what is not committed") && index > s.Hard.GetCommit() {
			continue
		}
		if e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
			if _, _, err := m.Apply(e.GetIndex(), e.GetTerm(), e.GetData()); err != nil {
				return nil, err
			}
		}
	}
	renew()
	data, err := m.Snapshot()
	if err != nil {
		return nil, err
	}
	return &raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{
		Index: new(index + 1), Term: new(term + 1), ConfState: &raftpb.ConfState{Voters: []uint64{voter}},
	}}, nil
}

// Incarnations decides how to treat a message by its sender's incarnation. Only messages from the same
// incarnation are delivered. If the sender's is later, the receiver is superseded and discards its state.
func Incarnations(own, sender uint64) (deliver, superseded bool) {
	if mutant.On("node of the previous incarnation is believed") {
		return true, false
	}
	return sender == own, sender > own
}
