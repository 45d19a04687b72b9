package consensus

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/consensus/consensuspb"
	"quorate/host/disk"
	"quorate/host/disk/journal"
)

// soleVoter is a voter whose log is encrypted for the readers that the test sets.
type soleVoter struct {
	t       *testing.T
	dev     disk.Device
	readers [][]byte
	core    *Core
	list    *list
}

func newKey(t *testing.T) hpke.PrivateKey {
	key, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func newSoleVoter(t *testing.T) *soleVoter {
	v := &soleVoter{t: t, dev: disk.NewMemory(logSize, 512).Nexus("n")}
	snap := &raftpb.Snapshot{Data: binary.BigEndian.AppendUint64(nil, 1), Metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(1), Term: proto.Uint64(1), ConfState: &raftpb.ConfState{Voters: []uint64{1}},
	}}
	if _, _, err := CreateLog(t.Context(), v.dev, logOptions, snap); err != nil {
		t.Fatal(err)
	}
	return v
}

func (v *soleVoter) open(dev disk.Device, key hpke.PrivateKey) (*Log, State, error) {
	return OpenSealedLog(v.t.Context(), dev, logOptions, &Sealing{
		Own: key, Notice: []byte("upgrade"),
		Readers:   func() [][]byte { return v.readers },
		ReadersOf: func([]byte) ([][]byte, error) { return v.readers, nil },
	})
}

// start starts the voter from its log, as a node with this key.
func (v *soleVoter) start(dev disk.Device, key hpke.PrivateKey) error {
	log, state, err := v.open(dev, key)
	if err != nil {
		return err
	}
	v.list = &list{}
	v.core, err = NewCore(CoreConfig{ID: 1, Log: log, State: state, Machine: v.list, Send: func([]*raftpb.Message) {}, Logger: quiet{}})
	if err != nil {
		return err
	}
	if err := v.core.Campaign(); err != nil {
		return err
	}
	return v.process()
}

func (v *soleVoter) process() error {
	for {
		if out, err := v.core.Process(v.t.Context()); err != nil || !out.Progress {
			return err
		}
	}
}

const plainText = "a secret in a command"

func (v *soleVoter) commit(id uint64) error {
	if err := v.core.Propose(append(binary.BigEndian.AppendUint64(nil, id), plainText...)); err != nil {
		return err
	}
	return v.process()
}

// maintain ticks often enough to erase both areas.
func (v *soleVoter) maintain() error {
	for range 10 {
		v.core.Tick()
		if err := v.process(); err != nil {
			return err
		}
	}
	return nil
}

func (v *soleVoter) hasPlainText() bool {
	all := make([]byte, logSize)
	v.must(v.dev.ReadAt(v.t.Context(), all, 0))
	return bytes.Contains(all, []byte(plainText))
}

func (v *soleVoter) must(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

// plainCommits fill both areas of the journal: each takes a block, and half of an area starts a compaction.
const plainCommits = 400

func (v *soleVoter) fillUnencrypted(key hpke.PrivateKey) {
	v.must(v.start(v.dev, key))
	for id := range uint64(plainCommits) {
		v.must(v.commit(100 + id))
	}
	v.must(v.maintain())
	if !v.hasPlainText() {
		v.t.Fatal("a log without readers is encrypted, so an earlier version cannot read it")
	}
}

func TestOnlyTheCurrentReadersCanOpenALog(t *testing.T) {
	v := newSoleVoter(t)
	first := newKey(t)
	second := newKey(t)
	added := newKey(t)
	v.fillUnencrypted(first)
	v.readers = [][]byte{second.PublicKey().Bytes(), []byte("a damaged key")}
	v.must(v.maintain())
	v.must(v.commit(2))
	if v.hasPlainText() {
		t.Error("the device still has a command in clear text")
	}
	if _, _, err := v.open(v.dev, added); !errors.Is(err, ErrNotReader) {
		t.Errorf("opening with another key = %v, want ErrNotReader", err)
	}
	v.readers = [][]byte{added.PublicKey().Bytes()}
	v.must(v.start(v.dev, second))
	v.must(v.maintain())
	if _, _, err := v.open(v.dev, first); !errors.Is(err, ErrNotReader) {
		t.Errorf("opening with the key of a removed reader = %v, want ErrNotReader", err)
	}
	v.must(v.start(v.dev, added))
	if got := v.list.all(); len(got) != plainCommits+2 || !slices.Contains(got, 2) {
		t.Errorf("the added reader finds %d commands, want all %d", len(got), plainCommits+2)
	}
}

// failingWrites fails each write after a number of them.
type failingWrites struct {
	disk.Device
	left int
}

var errPowerLoss = errors.New("power loss")

func (d *failingWrites) WriteAt(ctx context.Context, p []byte, off int64) error {
	if d.left == 0 {
		return errPowerLoss
	}
	d.left--
	return d.Device.WriteAt(ctx, p, off)
}

func TestEncryptionContinuesAfterACrashAtAnyWrite(t *testing.T) {
	key := newKey(t)
	for writes, crashed := 0, true; crashed; writes++ {
		v := newSoleVoter(t)
		v.fillUnencrypted(key)
		v.readers = [][]byte{key.PublicKey().Bytes()}
		err := v.start(&failingWrites{v.dev, writes}, key)
		if err == nil {
			err = v.maintain()
		}
		crashed = err != nil
		v.must(v.start(v.dev, key))
		v.must(v.maintain())
		if v.hasPlainText() || len(v.list.all()) != plainCommits+1 {
			t.Fatalf("after a crash at write %d: clear text is left: %v; %d commands, want %d",
				writes, v.hasPlainText(), len(v.list.all()), plainCommits+1)
		}
	}
}

func TestEarlierVersionsFindTheNoticeInAnEncryptedLog(t *testing.T) {
	v, key := newSoleVoter(t), newKey(t)
	v.readers = [][]byte{key.PublicKey().Bytes()}
	v.must(v.start(v.dev, key))
	v.must(v.maintain())
	v.must(v.commit(2))
	_, contents, err := journal.Open(t.Context(), v.dev, logOptions)
	v.must(err)
	snap := &raftpb.Snapshot{}
	v.must(proto.Unmarshal(contents.Snapshot, snap))
	if string(snap.GetData()) != "upgrade" {
		t.Errorf("the snapshot's data = %q, want the notice", snap.GetData())
	}
	for _, data := range contents.Records {
		record := &consensuspb.Record{}
		v.must(proto.Unmarshal(data, record))
		if len(record.Entries)+len(record.HardState) > 0 {
			t.Errorf("record = %v, want it to seem empty", record)
		}
	}
}
