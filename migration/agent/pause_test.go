package agent_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"quorate/migration"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestReportedPauseMatchesTheGuest timestamps a guest's millisecond ticks from outside, and checks that the
// observed pause is no longer than the reported one.
func TestReportedPauseMatchesTheGuest(t *testing.T) {
	skip.IfShort(t)
	// The scheduling delay of a tick's thread and its reader on a busy host.
	const tolerance = 250 * time.Millisecond
	l := newLab(t, guest.Options{Pulse: true})
	l.start(l.s1)
	on := l.s1
	// A busy host can delay a tick by more than the tolerance. A wrong report would be wrong in every migration.
	const wanted, attempts = 3, 15
	for agreed, tried := 0, 0; agreed < wanted; tried++ {
		if tried == attempts {
			t.Fatalf("the reported pause agreed with the guest's in %d of %d migrations, want %d", agreed, attempts, wanted)
		}
		to := l.other(on)
		l.runs(on, 5)
		m, err := on.host.Lookup(t.Context(), machine)
		if err != nil || m == nil {
			t.Fatalf("the VM is not on %s: %v", on.name, err)
		}
		before, after := l.follow(m.ConsolePath()), (*guest.Pulse)(nil)
		_ = m.Close() // only the path is needed
		r := l.move(on, migration.Moved, answering(func(ctx context.Context) (migration.Answer, error) {
			// The target is complete and does not run yet.
			after = l.follow(to.target.Load().ConsolePath())
			return l.commit(to)(ctx)
		}))
		l.ended(to, migration.TargetRuns)
		l.gone(on)
		until(t, "the guest ticks on "+to.name, func() bool { first, _ := after.Seen(); return !first.IsZero() })
		_, last := before.Seen()
		first, _ := after.Seen()
		before.Close()
		after.Close()
		shown := first.Sub(last)
		t.Logf("the guest paused for %v; the agent reports %v, and QEMU %v", shown, r.Pause, r.QEMUPause)
		if last.IsZero() || shown <= 0 {
			t.Fatalf("last tick on the source at %v, first on the target at %v; want both seen, in that order", last, first)
		}
		if shown <= r.Pause+tolerance {
			agreed++
		}
		on = to
	}
	l.nothingLost(on)
}

func (l *lab) follow(path string) *guest.Pulse {
	l.t.Helper()
	p, err := guest.Follow(path)
	if err != nil {
		l.t.Fatal(err)
	}
	return p
}

// TestDiskSurvivesPauses pauses a guest that writes without a break, as each migration and checkpoint does. With an I/O thread,
// QEMU 11.1 fails it.
func TestDiskSurvivesPauses(t *testing.T) {
	skip.IfShort(t)
	l := newLab(t, guest.Options{EveryMS: 1})
	l.start(l.s1)
	m := l.found(l.s1)
	defer m.Close()
	for range 200 {
		if err := errors.Join(m.Pause(t.Context()), m.Cont(t.Context())); err != nil {
			t.Fatal(err)
		}
		from := l.console(l.s1).Last()
		until(t, "the guest writes after a pause", func() bool { return l.console(l.s1).Last() > from+1 })
	}
}
