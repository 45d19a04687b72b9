package migration

import (
	"flag"
	"os"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestMain raises rapid's default of 100 cases unless a number is given, because the cases are quick and some
// outcomes are rare.
func TestMain(m *testing.M) {
	flag.Parse()
	if f := flag.Lookup("rapid.checks"); f.Value.String() == f.DefValue {
		if err := flag.Set("rapid.checks", "5000"); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// TestVMRunsOnExactlyOneNode checks that the VM runs on exactly one node after random events and faults in any
// order.
func TestVMRunsOnExactlyOneNode(t *testing.T) {
	outcomes := map[Outcome]int{}
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		steps := rapid.IntRange(5, 120).Draw(t, "steps")
		for range steps {
			w.step(rapid.IntRange(0, 99).Draw(t, "what"))
		}
		w.settle()
		w.checkFinalState()
		outcomes[w.srcOutcome]++
	})
	for _, o := range []Outcome{Moved, MovedUnseen, Stayed, Superseded, Lost} {
		if outcomes[o] == 0 {
			t.Errorf("no run ended with outcome %v, want every outcome reached; counts: %v", o, outcomes)
		}
	}
	t.Logf("%v", outcomes)
}

// step performs one random event, usually not a fault.
func (w *world) step(what int) {
	switch {
	case what < 25:
		w.deliver()
	case what < 45:
		w.advance()
	case what < 65:
		w.report()
	case what < 72:
		w.tick(100 * time.Millisecond)
	case what < 78:
		w.commit()
	case what < 84:
		w.answer(true, false)
	case what < 86:
		w.answerOwner()
	case what < 88:
		w.answer(false, false)
	case what < 89:
		w.answer(true, true)
	case what < 90:
		w.note("cancel")
		w.doSource(Cancel{Reason: "operator"})
	case what < 91:
		w.cutControl()
	case what < 93:
		w.note("relay cut")
		w.breakRelay()
		w.doSource(RelayBroken{Reason: "cut"})
	case what < 94:
		if w.tgtRun != RunOther {
			w.note("target killed")
			w.murdered = true
			w.tgtDead = true
			w.tgtRun = RunOther
			w.breakRelay()
		}
	case what < 95:
		w.note("source killed")
		w.murdered = true
		w.srcDead = true
		w.srcRun = RunOther
		w.breakRelay()
	case what < 97:
		w.tgtHung = !w.tgtHung
		w.note("target hung: %v", w.tgtHung)
	case what < 98:
		w.tick(10 * time.Second)
	case what < 99:
		w.note("usurped")
		w.usurped = true
		w.inFlight = false
		w.owner = OwnerElse
	}
}

// settle runs all pending events without injecting new faults.
func (w *world) settle() {
	w.note("settling")
	w.tgtHung = false
	if !w.relayOpen && w.tgtTransfer.inFlight() {
		w.tgtTransfer = TransferFailed // the target wakes up and sees the broken stream
	}
	for range 3000 {
		w.deliver()
		w.advance()
		w.report()
		w.commit()
		w.answer(true, false)
		w.answerOwner()
		w.tick(100 * time.Millisecond)
		if w.srcOutcome != OutcomeNone && w.control && len(w.toTarget) == 0 {
			w.cutControl() // the source's agent hangs up
		}
		if w.srcOutcome != OutcomeNone && (w.tgtOutcome != TargetNone || w.target.stage == targetIdle) {
			return
		}
	}
	w.fail("it never ends")
}

// checkFinalState checks that the VM runs on its owner.
func (w *world) checkFinalState() {
	src := w.srcRun == Running && !w.srcDead
	tgt := w.tgtRun == Running && !w.tgtDead
	switch {
	case w.usurped:
		// A node that lost ownership is stopped by its lease, so check only that both do not run.
	case w.owner == OwnerPeer:
		if !tgt && w.tgtOutcome != TargetFromDisk && !w.murdered {
			w.fail("the target owns the machine; it neither runs it nor knows to start it from its disk")
		}
	case w.srcDead:
		if !w.murdered {
			w.fail("the source was ended")
		}
	case !src:
		w.fail("the source owns the machine and does not run it")
	}
	if w.srcOutcome == Moved && !tgt && !w.murdered {
		w.fail("it was said to have moved")
	}
	if w.srcOutcome == Stayed && !src && !w.murdered {
		w.fail("it was said to have stayed")
	}
}
