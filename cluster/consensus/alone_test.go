package consensus

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// TestWitnessAloneVotes checks that a witness that is the only voter keeps leadership and survives the loss
// of both nodes, tracks its last quorum, and returns leadership once nodes vote again.
func TestWitnessAloneVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, 1, 2, testWitness)
		defer g.stop()
		g.start(1, nil)
		g.start(2, nil)
		w := g.start(testWitness, func(o *Options) {
			o.Witness = true
			o.Host = 1
			o.Generation = 1
			o.Confirm = func(context.Context) error { return nil }
		})
		lead := g.leader(1, 2)
		w.SetKeep(true)
		lead.Transfer(testWitness)
		g.leader(testWitness)
		g.voters(w, step(raftpb.ConfChangeAddLearnerNode, 1, 2), testWitness)
		g.kill(2)
		if err := propose(g.up[1], 7, 5*time.Second); err != nil {
			t.Fatal(err)
		}
		for w.Status().LastQuorum.IsZero() {
			time.Sleep(100 * time.Millisecond) // synctest's fake time
		}
		w.SetKeep(false)
		time.Sleep(3 * time.Second)
		if !w.Status().IsLeader || time.Since(w.Status().LastQuorum) > time.Second {
			t.Fatalf("status of a witness that is the only voter = %+v, want leader with a recent quorum", w.Status())
		}
		g.start(2, nil)
		g.voters(w, step(raftpb.ConfChangeAddNode, 1, 2), 1, 2, testWitness)
		g.leader(1, 2)
		if err := propose(g.up[2], 8, 5*time.Second); err != nil {
			t.Fatal(err)
		}
		// Propose waits only for the replica that proposed.
		if err := g.up[1].Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := g.lists[1].all(); !slices.Equal(got, []uint64{7, 8}) {
			t.Fatalf("commands applied on node 1 = %v, want [7 8]", got)
		}
	})
}

// TestOneOfTwoWitnessesRules checks that a witness stays the leader while only witnesses vote, because only
// it can give the nodes votes.
func TestOneOfTwoWitnessesRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, testWitness, testWitness+1)
		defer g.stop()
		for _, id := range []uint64{testWitness, testWitness + 1} {
			g.start(id, func(o *Options) {
				o.Witness = true
				o.Host = 1
				o.Generation = 1
				o.Confirm = func(context.Context) error { return nil }
			})
		}
		led := g.leader(testWitness, testWitness+1)
		term := led.Status().Term
		time.Sleep(10 * time.Second) // synctest's fake time
		if st := led.Status(); !st.IsLeader || st.Term != term || time.Since(st.LastQuorum) > time.Second {
			t.Fatalf("status of the witness that led in term %d = %+v, want still leader in that term with a recent quorum", term, st)
		}
	})
}

// TestWitnessThatLostItsLUNDoesNotRule checks that even as the only voter, a witness sends nothing that its
// LUN has not confirmed.
func TestWitnessThatLostItsLUNDoesNotRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, testWitness)
		defer g.stop()
		lost := make(chan struct{})
		w := g.start(testWitness, func(o *Options) {
			o.Witness = true
			o.Host = 1
			o.Generation = 1
			o.Confirm = func(context.Context) error {
				select {
				case <-lost:
					return errors.New("reservation conflict")
				default:
					return nil
				}
			}
		})
		g.leader(testWitness)
		for w.Status().LastQuorum.IsZero() {
			time.Sleep(100 * time.Millisecond) // synctest's fake time
		}
		at := time.Now()
		close(lost)
		<-w.Done()
		if w.Err() == nil || w.Status().LastQuorum.After(at) {
			t.Fatalf("witness that lost its LUN: Err = %v, status = %+v; want an error and no quorum after the loss", w.Err(), w.Status())
		}
	})
}
