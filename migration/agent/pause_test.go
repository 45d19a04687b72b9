package agent_test

import (
	"context"
	"testing"
	"time"

	"quorate/internal/testkit/skip"
	"quorate/migration"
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
	for range 3 {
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
		t.Logf("the guest shows %v, told is %v, QEMU says %v", shown, r.Pause, r.QEMUPause)
		if last.IsZero() || shown <= 0 {
			t.Fatalf("the last tick came at %v, the next at %v", last, first)
		}
		if r.Pause+tolerance < shown {
			t.Errorf("the reported pause is %v, but the guest shows %v", r.Pause, shown)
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
