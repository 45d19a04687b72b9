package year

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"quorate/cluster/api/apipb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
	"quorate/host/disk"
	"quorate/host/disk/journal"
)

const (
	// keptEntries is how many entries before its snapshot a leader can still send.
	keptEntries = 1000
	// maxNotes is more than it takes to fill a log twice.
	maxNotes    = 10000
	notesAtOnce = 500
)

// missCompaction keeps s3 off until no other node has the entries that it lacks.
func (y *year) missCompaction() {
	s := y.home
	y.switchOff("s3")
	_, missedFrom := s.logIndexes("s3")
	y.liveFor(14)
	var compacted uint64
	for notes := 0; compacted <= missedFrom+keptEntries; notes += notesAtOnce {
		if notes >= maxNotes {
			s.Fatalf("after %d notes the logs begin at entry %d, want more than %d", notes, compacted, missedFrom+keptEntries)
		}
		for i := range notesAtOnce {
			_, err := call(s.api.Cluster.EventAdd, &apipb.EventAddRequest{Text: fmt.Sprint("note ", notes+i)})
			s.Check(err)
		}
		first, _ := s.logIndexes("s1")
		second, _ := s.logIndexes("s2")
		compacted = min(first, second)
	}
	s.Tell("the log of s3 ends at entry %d, and the others begin at %d", missedFrom, compacted)
	y.switchOn("s3")
	s.Eventually("s3 has a snapshot, and the same events as s1", func() error {
		if snapshot, _ := s.logIndexes("s3"); snapshot < compacted {
			return fmt.Errorf("its log begins at entry %d", snapshot)
		}
		if got, errs, _ := s.Ctl("s3", "events", "-o", "json"); got != s.Must("s1", "events", "-o", "json") {
			return fmt.Errorf("the events differ: %s", errs)
		}
		return nil
	})
}

// logIndexes returns the indexes of the snapshot and of the last entry in a node's log.
func (s *site) logIndexes(node string) (snapshot, last uint64) {
	var state consensus.State
	s.Eventually("the log of "+node+" is read", func() (err error) { // the copy of a log that is in use may be torn
		state, err = readLog(s.stateDir(node), node)
		return err
	})
	snapshot = state.Snapshot.GetMetadata().GetIndex()
	return snapshot, snapshot + uint64(len(state.Entries))
}

func readLog(stateDir, node string) (state consensus.State, err error) {
	identity := filepath.Join(stateDir, "identity")
	id, err := trust.Load(identity)
	if err != nil {
		return state, err
	}
	self, err := trust.OpenSelf(identity, node)
	if err != nil {
		return state, err
	}
	key, err := self.LogKey()
	if err != nil {
		return state, err
	}
	data, err := os.ReadFile(filepath.Join(stateDir, "raft.log"))
	if err != nil {
		return state, err
	}
	options := journal.Options{Size: int64(len(data)), Owner: fmt.Sprintf("%s/%d", id.ClusterID, id.NodeID)}
	copied := disk.NewMemory(options.Size, 4096).Nexus(node)
	if err := copied.WriteAt(context.Background(), data, 0); err != nil {
		return state, err
	}
	_, state, err = consensus.OpenSealedLog(context.Background(), copied, options, &consensus.Sealing{Own: key})
	return state, err
}
