package consensus

import (
	"encoding/binary"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/host/disk"
	"quorate/host/disk/journal"
)

// TestNoElectionRightAfterALeader checks that a leader that has handed over neither campaigns nor votes until
// it has heard no leader for an election timeout. The next leader relies on that timeout for the old leases
// to expire.
func TestNoElectionRightAfterALeader(t *testing.T) {
	c, sent := leading(t)
	for range 3 * electionTicks {
		c.Tick()
		acknowledge(t, c, 2, 2)
		sent()
	}
	if !c.Leader() {
		t.Fatal("the leader stepped down although a follower kept acknowledging")
	}
	vote := func(typ raftpb.MessageType, from, term uint64, context string) *raftpb.Message {
		return &raftpb.Message{
			Type: typ.Enum(), From: new(from), Term: new(term), LogTerm: proto.Uint64(2), Index: proto.Uint64(2),
			Context: []byte(context),
		}
	}
	hear(t, c, vote(raftpb.MsgVote, 2, 3, campaignTransfer))
	if out := sent(); len(out) != 1 || out[0].GetType() != raftpb.MsgVoteResp || out[0].GetReject() {
		t.Fatalf("response to the target of the leadership transfer = %v, want one granted vote", out)
	}
	for n := range 2 * electionTicks {
		hear(t, c, vote(raftpb.MsgPreVote, 3, 4, ""))
		switch out := sent(); {
		case n < electionTicks && len(out) > 0:
			t.Fatalf("response to a pre-vote %d ticks after the transfer = %v, want none", n, out)
		case n == electionTicks && (len(out) != 1 || out[0].GetType() != raftpb.MsgPreVoteResp || out[0].GetReject()):
			t.Fatalf("response to a pre-vote an election timeout after the transfer = %v, want one granted pre-vote", out)
		case n == electionTicks:
			return
		}
		c.Tick()
		if out := sent(); n < electionTicks-1 && len(out) > 0 {
			t.Fatalf("messages sent %d ticks after the transfer = %v, want none", n+1, out)
		}
	}
}

// TestWitnessThatIsAheadTakesOver checks that if leadership is transferred to a node that lacks entries of
// the witness, the witness is elected immediately and reports a transfer.
func TestWitnessThatIsAheadTakesOver(t *testing.T) {
	c, sent := leading(t)
	c.cfg.Witness = true
	hear(t, c, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: proto.Uint64(3), Term: proto.Uint64(3)})
	sent()
	hear(t, c, &raftpb.Message{
		Type: raftpb.MsgVote.Enum(), From: proto.Uint64(2), Term: proto.Uint64(4), LogTerm: proto.Uint64(1), Index: proto.Uint64(1),
		Context: []byte(campaignTransfer),
	})
	asked := 0
	for _, m := range sent() {
		if m.GetType() == raftpb.MsgVote && string(m.GetContext()) == campaignTransfer && m.GetTerm() == 5 {
			asked++
		}
	}
	if asked != 2 {
		t.Fatalf("the witness sent %d vote requests in term 5 after a transfer, want 2", asked)
	}
}

// TestVoterThatJustStartedVotesOnlyIfItIsAskedForTheTime checks that a just-started voter grants only timed
// votes. An older candidate would take a vote as proof of an election timeout of silence.
func TestVoterThatJustStartedVotesOnlyIfItIsAskedForTheTime(t *testing.T) {
	opt := journal.Options{Size: journal.MinSize, Owner: "test"}
	snap := &raftpb.Snapshot{
		Metadata: &raftpb.SnapshotMetadata{
			Index: proto.Uint64(1), Term: proto.Uint64(1), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
		},
	}
	log, state, err := CreateLog(t.Context(), disk.NewMemory(opt.Size, 512).Nexus("n"), opt, snap)
	if err != nil {
		t.Fatal(err)
	}
	var sent []*raftpb.Message
	v, err := NewVoter(VoterConfig{
		TickEvery: time.Second,
		ID:        1, Log: log, State: state, Machine: &list{}, Logger: quiet{}, Guard: electionTicks, Send: func(ms []*raftpb.Message) {
			sent = append(sent, ms...)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1000, 0)
	ask := func(context string) {
		hear(t, v.Core, &raftpb.Message{
			Type: raftpb.MsgVote.Enum(), From: proto.Uint64(2), Term: proto.Uint64(2), LogTerm: proto.Uint64(1), Index: proto.Uint64(1),
			Context: []byte(context),
		})
		if _, err := v.Process(t.Context(), func() time.Time { return now }); err != nil {
			t.Fatal(err)
		}
	}
	ask("")
	if len(sent) > 0 {
		t.Fatalf("response to the untimed vote request of an earlier version = %v, want none", sent)
	}
	now = now.Add(70 * time.Millisecond)
	ask(campaignTimed)
	if len(sent) != 1 || sent[0].GetReject() || binary.BigEndian.Uint64(sent[0].GetContext()) != 70 {
		t.Fatalf("response to a timed vote request 70 ms after the start = %v, want one grant that reports 70 ms", sent)
	}
}
