package consensus

import (
	"context"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/consensus/consensuspb"
	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/internal/mutant"
)

// compactAt is how full the log's area may get before it is compacted.
const compactAt = 0.5

// State is a voter's persistent state: the snapshot, the entries after it, and the hard state.
type State struct {
	Snapshot *raftpb.Snapshot
	Hard     *raftpb.HardState
	Entries  []*raftpb.Entry
}

// Log is a voter's log on a device.
type Log struct {
	j       *journal.Journal
	enc     encoder
	sealing *Sealing // nil: the log is never encrypted
	seal    *seal    // nil: the log is not encrypted now
	// hasState is false until the first snapshot with a state is written. A voter gets no entries before that.
	hasState bool
}

// CreateLog starts a log with a snapshot, overwriting the device's contents.
func CreateLog(ctx context.Context, dev disk.Device, opt journal.Options, snap *raftpb.Snapshot) (*Log, State, error) {
	return CreateSealedLog(ctx, dev, opt, snap, nil)
}

// CreateSealedLog is like CreateLog for a log that is encrypted as soon as sealing names readers.
func CreateSealedLog(ctx context.Context, dev disk.Device, opt journal.Options, snap *raftpb.Snapshot, sealing *Sealing) (
	*Log, State, error,
) {
	l := &Log{sealing: sealing}
	data, seal, err := l.encodeSnapshot(snap)
	if err != nil {
		return nil, State{}, err
	}
	if l.j, err = journal.Create(ctx, dev, opt, data); err != nil {
		return nil, State{}, err
	}
	l.seal = seal
	l.hasState = len(snap.GetData()) > 0
	hard := &raftpb.HardState{
		Term: new(snap.GetMetadata().GetTerm()), Vote: proto.Uint64(0), Commit: new(snap.GetMetadata().GetIndex()),
	}
	return l, State{Snapshot: snap, Hard: hard}, l.Save(ctx, hard, nil)
}

// OpenLog reads a log that is not encrypted; see journal.Open for its errors.
func OpenLog(ctx context.Context, dev disk.Device, opt journal.Options) (*Log, State, error) {
	return OpenSealedLog(ctx, dev, opt, nil)
}

// OpenSealedLog is like OpenLog for a log that may be encrypted. It may also return ErrNotReader.
func OpenSealedLog(ctx context.Context, dev disk.Device, opt journal.Options, sealing *Sealing) (*Log, State, error) {
	j, c, err := journal.Open(ctx, dev, opt)
	if err != nil {
		return nil, State{}, err
	}
	snapshot, seal, err := sealing.openSnapshot(c.Snapshot)
	if err != nil {
		return nil, State{}, err
	}
	s := State{Snapshot: &raftpb.Snapshot{}, Hard: &raftpb.HardState{}}
	if err := proto.Unmarshal(snapshot, s.Snapshot); err != nil {
		return nil, State{}, fmt.Errorf("%w: the snapshot: %w", journal.ErrCorrupt, err)
	}
	for i, data := range c.Records {
		record, err := seal.openRecord(data)
		if err == nil {
			err = s.replay(record)
		}
		if err != nil {
			return nil, State{}, fmt.Errorf("%w: record %d: %w", journal.ErrCorrupt, i+1, err)
		}
	}
	return &Log{j: j, sealing: sealing, seal: seal, hasState: len(s.Snapshot.GetData()) > 0}, s, nil
}

// encodeSnapshot returns the new beginning of the log, and the seal for the records that follow it.
func (l *Log) encodeSnapshot(snap *raftpb.Snapshot) ([]byte, *seal, error) {
	data, err := proto.Marshal(snap)
	if err != nil || l.sealing == nil {
		return data, nil, err
	}
	readers, err := l.sealing.ReadersOf(snap.GetData())
	if err != nil {
		return nil, nil, fmt.Errorf("read the nodes in the snapshot: %w", err)
	}
	if len(readers) == 0 {
		return data, nil, nil
	}
	return l.sealing.sealSnapshot(data, readers, l.unerasedAfterCompaction())
}

// encodeRecord returns a record as it is stored under a seal. The result is valid until the next call.
func (l *Log) encodeRecord(seal *seal, hard *raftpb.HardState, entries []*raftpb.Entry) ([]byte, error) {
	record, err := l.enc.encode(hard, entries)
	if err != nil {
		return nil, err
	}
	return seal.sealRecord(record)
}

// replay applies one record. Later entries replace earlier ones from their index on.
func (s *State) replay(data []byte) error {
	var rec consensuspb.Record
	if err := proto.Unmarshal(data, &rec); err != nil {
		return err
	}
	if len(rec.HardState) > 0 {
		s.Hard = &raftpb.HardState{}
		if err := proto.Unmarshal(rec.HardState, s.Hard); err != nil {
			return err
		}
	}
	base := s.Snapshot.GetMetadata().GetIndex()
	for _, d := range rec.Entries {
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(d, e); err != nil {
			return err
		}
		if e.GetIndex() <= base {
			continue
		}
		at := e.GetIndex() - base - 1
		if at > uint64(len(s.Entries)) {
			return fmt.Errorf("entry %d follows entry %d", e.GetIndex(), base+uint64(len(s.Entries)))
		}
		s.Entries = append(s.Entries[:at], e)
	}
	return nil
}

// encoder encodes records into reused buffers. A result is valid until the next call.
type encoder struct {
	rec          consensuspb.Record
	parts, whole []byte
}

func (c *encoder) encode(hard *raftpb.HardState, entries []*raftpb.Entry) ([]byte, error) {
	c.parts, c.whole = reuseBuffer(c.parts), reuseBuffer(c.whole)
	c.rec.Entries = c.rec.Entries[:0]
	var err error
	if c.rec.HardState, err = c.part(hard); err != nil {
		return nil, err
	}
	for _, e := range entries {
		d, err := c.part(e)
		if err != nil {
			return nil, err
		}
		c.rec.Entries = append(c.rec.Entries, d)
	}
	c.whole, err = proto.MarshalOptions{}.MarshalAppend(c.whole, &c.rec)
	return c.whole, err
}

func (c *encoder) part(m proto.Message) ([]byte, error) {
	at := len(c.parts)
	var err error
	c.parts, err = proto.MarshalOptions{}.MarshalAppend(c.parts, m)
	return c.parts[at:], err
}

// reuseBuffer returns buf truncated for reuse, or nil if it has grown large.
func reuseBuffer(buf []byte) []byte {
	const most = 1 << 20
	if cap(buf) > most {
		return nil
	}
	return buf[:0]
}

// Save durably appends hard state and entries in one record. After journal.ErrFull the log is unchanged, and
// the caller must call Compact.
func (l *Log) Save(ctx context.Context, hard *raftpb.HardState, entries []*raftpb.Entry) error {
	if mutant.On("hard state before entries") && len(entries) > 0 {
		data, err := l.encodeRecord(l.seal, hard, nil)
		if err != nil {
			return err
		}
		if err := l.j.Append(ctx, data); err != nil {
			return err
		}
	}
	data, err := l.encodeRecord(l.seal, hard, entries)
	if err != nil {
		return err
	}
	return l.j.Append(ctx, data)
}

// Compact replaces the log by a snapshot, the hard state and the entries that
// follow the snapshot.
func (l *Log) Compact(ctx context.Context, snap *raftpb.Snapshot, hard *raftpb.HardState, entries []*raftpb.Entry) error {
	data, seal, err := l.encodeSnapshot(snap)
	if err != nil {
		return err
	}
	rec, err := l.encodeRecord(seal, hard, entries)
	if err != nil {
		return err
	}
	if err := l.j.Compact(ctx, data, [][]byte{rec}); err != nil {
		return err
	}
	l.seal = seal
	l.hasState = len(snap.GetData()) > 0
	return nil
}

// Crowded reports whether the log should be compacted.
func (l *Log) Crowded() bool { return l.j.Used() > compactAt }
