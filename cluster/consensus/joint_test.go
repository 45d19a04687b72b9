package consensus

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

func step(to raftpb.ConfChangeType, ids ...uint64) *raftpb.ConfChangeV2 {
	cc := &raftpb.ConfChangeV2{}
	for _, id := range ids {
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{Type: to.Enum(), NodeId: new(id)})
	}
	return cc
}

// voters waits until a replica has exactly the given voters.
func (g *group) voters(r *Replica, cc raftpb.ConfChangeI, want ...uint64) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := r.Change(ctx, r.Status().Term, cc, func(s Status) bool {
		return len(s.Outgoing) == 0 && slices.Equal(slices.Sorted(slices.Values(s.Voters)), want)
	})
	if err != nil {
		g.t.Fatalf("voters are %+v, want %v: %v", r.Status(), want, err)
	}
}

// TestSeveralVotesChangeAtOnce checks that after one of three nodes is lost, one survivor can become the only
// voter and outlive the other, and that all three vote again when both return.
func TestSeveralVotesChangeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1, 2, 3)
		defer g.stop()
		for id := range uint64(3) {
			g.start(id+1, nil)
		}
		lead := g.leader(1, 2, 3)
		me := lead.Status().ID
		rest := slices.DeleteFunc([]uint64{1, 2, 3}, func(id uint64) bool { return id == me })
		g.kill(rest[0])
		g.voters(lead, step(raftpb.ConfChangeAddLearnerNode, rest...), me)
		g.kill(rest[1])
		if err := propose(lead, 7, 5*time.Second); err != nil {
			t.Fatalf("alone with the only vote: %v", err)
		}
		g.start(rest[0], nil)
		g.start(rest[1], nil)
		g.voters(lead, step(raftpb.ConfChangeAddNode, rest...), 1, 2, 3)
		g.kill(me)
		next := g.leader(rest...)
		if err := propose(next, 8, 5*time.Second); err != nil {
			t.Fatal(err)
		}
		if got := g.lists[next.Status().ID].all(); !slices.Equal(got, []uint64{7, 8}) {
			t.Fatalf("commands applied on the next leader = %v, want [7 8]", got)
		}
	})
}

// TestLeaderLostWhileVotesChange checks that the next leader completes a configuration change, whenever the
// old leader fails.
func TestLeaderLostWhileVotesChange(t *testing.T) {
	for after := range 12 {
		synctest.Test(t, func(t *testing.T) {
			g := newGroup(t, 1, 2, 3, 4)
			defer g.stop()
			for id := range uint64(4) {
				g.start(id+1, nil)
			}
			lead := g.leader(1, 2, 3, 4)
			rest := slices.DeleteFunc([]uint64{1, 2, 3, 4}, func(id uint64) bool { return id == lead.Status().ID })
			term := lead.Status().Term
			_ = lead.offer(func(v *Voter) { _ = v.ProposeConf(term, step(raftpb.ConfChangeAddLearnerNode, rest[0], rest[1])) })
			for range after {
				synctest.Wait()
				_ = lead.offer(func(*Voter) {})
			}
			g.kill(lead.Status().ID)
			// Of the four one is lost: old and new have a majority in any case, or
			// the change never was.
			g.start(lead.Status().ID, func(o *Options) { o.Guard = electionTicks })
			next := g.leader(1, 2, 3, 4)
			if err := propose(next, 8, 10*time.Second); err != nil {
				t.Fatalf("step %d: %v", after, err)
			}
			for range 100 {
				if len(next.Status().Outgoing) == 0 {
					return
				}
				time.Sleep(100 * time.Millisecond) // synctest's fake time
			}
			t.Fatalf("step %d: status of the next leader after 10 s = %+v, want the configuration change completed", after, next.Status())
		})
	}
}

// TestLeaderNeverRemovesItsOwnVote checks that a leader never removes its own vote, no matter which node proposed the change.
func TestLeaderNeverRemovesItsOwnVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1, 2, 3)
		defer g.stop()
		for id := range uint64(3) {
			g.start(id+1, nil)
		}
		lead := g.leader(1, 2, 3)
		me := lead.Status().ID
		for _, r := range g.up {
			ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
			_ = r.Change(ctx, lead.Status().Term, step(raftpb.ConfChangeRemoveNode, me), func(s Status) bool {
				return !slices.Contains(s.Voters, me)
			})
			cancel()
			if st := lead.Status(); !slices.Contains(st.Voters, me) || !st.IsLeader {
				t.Fatalf("status after a proposal to remove the leader's vote = %+v, want it still voter and leader", st)
			}
		}
	})
}

// TestLastVoterLearnsThatTheJointConfigurationHasEnded has a leader that has stepped down before voter 3 learned of the commit.
func TestLastVoterLearnsThatTheJointConfigurationHasEnded(t *testing.T) {
	g := newGroup(t, 1, 2, 3)
	enter, err := proto.Marshal(step(raftpb.ConfChangeAddLearnerNode, 1, 2))
	if err != nil {
		t.Fatal(err)
	}
	entries := []*raftpb.Entry{
		{Type: raftpb.EntryConfChangeV2.Enum(), Term: proto.Uint64(2), Index: proto.Uint64(2), Data: enter},
		{Type: raftpb.EntryConfChangeV2.Enum(), Term: proto.Uint64(2), Index: proto.Uint64(3)},
		{Term: proto.Uint64(2), Index: proto.Uint64(4)},
	}
	cores := map[uint64]*Core{}
	var sent []*raftpb.Message
	for id, has := range map[uint64]uint64{1: 3, 3: 2} {
		log, state, err := OpenLog(t.Context(), g.disks[id], logOptions)
		if err != nil {
			t.Fatal(err)
		}
		send := func(ms []*raftpb.Message) { sent = append(sent, ms...) }
		if cores[id], err = NewCore(CoreConfig{ID: id, Log: log, State: state, Machine: &list{}, Logger: quiet{}, Send: send}); err != nil {
			t.Fatal(err)
		}
		sent = append(sent, &raftpb.Message{
			Type: raftpb.MsgApp.Enum(), From: proto.Uint64(2), To: &id, Term: proto.Uint64(2), LogTerm: proto.Uint64(1), Index: proto.Uint64(1),
			Commit: &has, Entries: entries[:has],
		})
	}
	// A refusal that names another entry of that index must commit nothing.
	sent = append(sent, &raftpb.Message{
		Type: raftpb.MsgPreVoteResp.Enum(), From: proto.Uint64(1), To: proto.Uint64(3), Term: proto.Uint64(3), Reject: new(true),
		Commit: proto.Uint64(3), LogTerm: proto.Uint64(3),
	})
	for tick := range 10 * electionTicks {
		for ; len(sent) > 0; sent = sent[1:] {
			if to := cores[sent[0].GetTo()]; to != nil {
				if err := to.Step(sent[0]); err != nil {
					t.Fatal(err)
				}
				processAll(t, to)
			}
		}
		if tick == 0 && len(cores[3].conf.GetVotersOutgoing()) == 0 {
			t.Fatal("voter 3 has committed an entry of another term")
		}
		for _, c := range cores {
			c.Tick()
			processAll(t, c)
		}
	}
	if !cores[3].Leader() {
		t.Errorf("voter 3 does not lead, and has the configuration %v", cores[3].conf)
	}
}

// TestRefusalCommitsNoEntryThatWasJustReplaced has figure 8 of the Raft paper: a late message of the leader of term 3 replaces an entry
// that term 4 has committed. The refusal arrives before the replacement is written.
func TestRefusalCommitsNoEntryThatWasJustReplaced(t *testing.T) {
	enter, err := proto.Marshal(step(raftpb.ConfChangeAddLearnerNode, 1, 2))
	if err != nil {
		t.Fatal(err)
	}
	log, state, err := OpenLog(t.Context(), newGroup(t, 1, 2, 3, 4, 5).disks[3], logOptions)
	if err != nil {
		t.Fatal(err)
	}
	c, err := NewCore(CoreConfig{ID: 3, Log: log, State: state, Machine: &list{}, Logger: quiet{}, Send: func([]*raftpb.Message) {}})
	if err != nil {
		t.Fatal(err)
	}
	n := proto.Uint64
	receive := func(typ raftpb.MessageType, m *raftpb.Message) {
		m.Type, m.To = typ.Enum(), n(3)
		if err := c.Step(m); err != nil {
			t.Fatal(err)
		}
	}
	stored := []*raftpb.Entry{{Type: raftpb.EntryConfChangeV2.Enum(), Term: n(2), Index: n(2), Data: enter}, {Term: n(2), Index: n(3)}}
	receive(raftpb.MsgApp, &raftpb.Message{From: n(2), Term: n(2), LogTerm: n(1), Index: n(1), Commit: n(2), Entries: stored})
	processAll(t, c)
	replacement := []*raftpb.Entry{{Term: n(3), Index: n(3)}}
	receive(raftpb.MsgApp, &raftpb.Message{From: n(5), Term: n(3), LogTerm: n(2), Index: n(2), Commit: n(2), Entries: replacement})
	receive(raftpb.MsgPreVoteResp, &raftpb.Message{From: n(1), Term: n(4), Reject: new(true), Commit: n(3), LogTerm: n(2)})
	processAll(t, c)
	if c.applied != 2 {
		t.Errorf("the voter has applied up to entry %d, want 2: its entry 3 is not the committed one", c.applied)
	}
}

func processAll(t *testing.T, c *Core) {
	t.Helper()
	for {
		out, err := c.Process(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if !out.Progress {
			return
		}
	}
}
