package consensus

import (
	"context"
	"encoding/binary"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/host/disk"
)

// noted is a device that records each flush.
type noted struct {
	disk.Device
	note func(string)
}

func (n noted) Flush(ctx context.Context) error {
	n.note("durable")
	return n.Device.Flush(ctx)
}

// notedCore is node 1 of three. It notes in which order it sends messages and makes its log durable.
type notedCore struct {
	*Core
	t     *testing.T
	order []string
}

func newNotedCore(t *testing.T, witness bool) *notedCore {
	t.Helper()
	c := &notedCore{t: t}
	note := func(s string) { c.order = append(c.order, s) }
	dev := noted{newGroup(t, 1, 2, 3).disks[1], note}
	log, state, err := OpenLog(context.Background(), dev, logOptions)
	if err != nil {
		t.Fatal(err)
	}
	c.Core, err = NewCore(CoreConfig{
		ID: 1, Log: log, State: state, Machine: &list{}, Logger: quiet{}, Witness: witness, Send: func(ms []*raftpb.Message) {
			for _, m := range ms {
				note(m.GetType().String())
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// settle works until there is nothing left to do, and returns what was noted meanwhile.
func (c *notedCore) settle() []string {
	c.t.Helper()
	c.order = nil
	for {
		out, err := c.Process(context.Background())
		if err != nil {
			c.t.Fatal(err)
		}
		if !out.Progress {
			return c.order
		}
	}
}

func (c *notedCore) step(m *raftpb.Message) {
	c.t.Helper()
	if err := c.Step(m); err != nil {
		c.t.Fatal(err)
	}
}

// vote is the answer of node 2 to a candidate.
func (c *notedCore) vote(typ raftpb.MessageType, term uint64) {
	c.t.Helper()
	c.step(&raftpb.Message{Type: typ.Enum(), From: proto.Uint64(2), To: proto.Uint64(1), Term: new(term)})
}

// TestEntriesGoOutWhileTheyAreWritten checks that a leader sends entries before its own log is durable, but
// that votes, acknowledgements, a witness's messages and the first message of a term are sent afterwards.
func TestEntriesGoOutWhileTheyAreWritten(t *testing.T) {
	for name, witness := range map[string]bool{"node": false, "witness": true} {
		t.Run(name, func(t *testing.T) {
			c := newNotedCore(t, witness)
			if err := c.Campaign(); err != nil {
				t.Fatal(err)
			}
			c.settle()
			c.vote(raftpb.MsgPreVoteResp, 2)
			if got := c.settle(); !slices.Equal(got, []string{"durable", "MsgVote", "MsgVote"}) {
				t.Errorf("order of a candidate's writes and messages = %v, want [durable MsgVote MsgVote]", got)
			}
			c.vote(raftpb.MsgVoteResp, 2)
			c.settle()
			for _, to := range []uint64{2, 3} { // both follow, and take entries as they come
				m := &raftpb.Message{
					Type: raftpb.MsgAppResp.Enum(), From: new(to), To: proto.Uint64(1), Term: proto.Uint64(2), Index: proto.Uint64(2),
				}
				c.step(m)
			}
			c.settle()
			if err := c.Propose([]byte("12345678"), []byte("23456781"), []byte("34567812")); err != nil {
				t.Fatal(err)
			}
			// Commands that are proposed together are sent together.
			want := []string{"MsgApp", "MsgApp", "durable"}
			if witness {
				want = []string{"durable", "MsgApp", "MsgApp"}
			}
			if got := c.settle(); !slices.Equal(got, want) {
				t.Errorf("a leader: %v, want %v", got, want)
			}
			app := &raftpb.Message{
				Type: raftpb.MsgApp.Enum(), From: proto.Uint64(3), To: proto.Uint64(1), Term: proto.Uint64(5), LogTerm: proto.Uint64(2),
				Index:   proto.Uint64(3),
				Entries: []*raftpb.Entry{{Term: proto.Uint64(5), Index: proto.Uint64(4), Data: []byte("12345678")}},
			}
			c.step(app)
			if got := c.settle(); !slices.Equal(got, []string{"durable", "MsgAppResp"}) {
				t.Errorf("order of a follower's writes and messages = %v, want [durable MsgAppResp]", got)
			}
		})
	}
}

// TestCommittedCommandsAreAnsweredBeforeTheDiskIsWaitedFor checks that committed commands are applied while
// the leader is still writing later entries.
func TestCommittedCommandsAreAnsweredBeforeTheDiskIsWaitedFor(t *testing.T) {
	c, sent := leading(t)
	propose := func(command string) {
		t.Helper()
		if err := c.Propose([]byte(command)); err != nil {
			t.Fatal(err)
		}
	}
	propose("00000001")
	sent()
	acknowledge(t, c, 2, 3)
	propose("00000002")
	last := func() uint64 {
		t.Helper()
		index, err := c.store.LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		return index
	}
	out, err := c.Process(t.Context())
	if err != nil || len(out.Applied) != 1 || out.Applied[0].ID != binary.BigEndian.Uint64([]byte("00000001")) || last() != 3 {
		t.Fatalf("Process = %+v, %v with entries written up to %d, want the first command applied and entries up to 3", out, err, last())
	}
	sent()
	if last() != 4 {
		t.Errorf("last written entry = %d, want 4", last())
	}
	// An entry that a majority of followers stored first is applied only after the local write.
	propose("00000003")
	acknowledge(t, c, 2, 5)
	acknowledge(t, c, 3, 5)
	for last() != 5 {
		out, err := c.Process(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(out.Applied, func(a Applied) bool { return a.ID == binary.BigEndian.Uint64([]byte("00000003")) }) && last() != 5 {
			t.Fatal("the third command was applied before it was written")
		}
	}
}

// TestSoleVoterSendsOnlyDurableEntries checks that a sole voter sends only durable entries. Otherwise it
// could crash, revert to the previous configuration, and need the vote of a member whose log is longer.
func TestSoleVoterSendsOnlyDurableEntries(t *testing.T) {
	var order []string
	note := func(s string) { order = append(order, s) }
	dev := noted{disk.NewMemory(logOptions.Size, 4096), note}
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: proto.Uint64(1), Term: proto.Uint64(1), ConfState: &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}},
	}}
	log, state, err := CreateLog(context.Background(), dev, logOptions, snap)
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewCore(CoreConfig{ID: 1, Log: log, State: state, Machine: &list{}, Logger: quiet{}, Send: func(ms []*raftpb.Message) {
		for _, m := range ms {
			note(m.GetType().String())
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	settle := func() {
		order = nil
		for {
			out, err := c.Process(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			if !out.Progress {
				return
			}
		}
	}
	if err := c.Campaign(); err != nil {
		t.Fatal(err)
	}
	settle()
	m := &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), From: proto.Uint64(2), To: proto.Uint64(1), Term: proto.Uint64(2), Index: proto.Uint64(2),
	}
	if err := c.Step(m); err != nil {
		t.Fatal(err)
	}
	settle()
	if err := c.Propose([]byte("12345678")); err != nil {
		t.Fatal(err)
	}
	settle()
	if len(order) < 2 || order[0] != "durable" || order[1] != "MsgApp" {
		t.Errorf("order of a sole voter's writes and messages = %v, want durable before MsgApp", order)
	}
}
