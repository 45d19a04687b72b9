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

// BenchmarkReportedPause timestamps a guest's millisecond ticks from outside, and compares the pause that they show with the reported
// one. On an idle host the guest's is at most a few milliseconds longer.
func BenchmarkReportedPause(b *testing.B) {
	l := newLab(b, guest.Options{Pulse: true})
	l.start(l.s1)
	on := l.s1
	var observed, reported time.Duration
	for b.Loop() {
		to := l.other(on)
		l.runs(on, 5)
		m, err := on.host.Lookup(b.Context(), machine)
		if err != nil || m == nil {
			b.Fatalf("the VM is not on %s: %v", on.name, err)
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
		until(b, "the guest ticks on "+to.name, func() bool { first, _ := after.Seen(); return !first.IsZero() })
		_, last := before.Seen()
		first, _ := after.Seen()
		before.Close()
		after.Close()
		shown := first.Sub(last)
		if last.IsZero() || shown <= 0 {
			b.Fatalf("last tick on the source at %v, first on the target at %v; want both seen, in that order", last, first)
		}
		observed, reported = observed+shown, reported+r.Pause
		on = to
	}
	l.nothingLost(on)
	b.ReportMetric(observed.Seconds()*1000/float64(b.N), "observed-ms/op")
	b.ReportMetric(reported.Seconds()*1000/float64(b.N), "reported-ms/op")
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
	skip.UnlessSuite(t, "drivers")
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
