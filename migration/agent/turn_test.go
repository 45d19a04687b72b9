package agent_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestTurn checks a queued migration with a prepared target as it proceeds, is cancelled, or loses either
// process. Queue time is not part of its duration, and a failure leaves nothing behind.
func TestTurn(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	for _, f := range []fault{
		{"given up by the cluster", func(t *testing.T, l *lab) {
			l.turn(migration.Stayed, func(context.Context) error { return errors.New("it is over") })
			l.stayed(migration.TargetEnded)
		}},
		{"cancelled", func(t *testing.T, l *lab) {
			var src *agent.Source
			src, m := l.source(l.s1, func(c *agent.SourceConfig) {
				c.Turn = func(ctx context.Context) error {
					src.Cancel("enough")
					<-ctx.Done()
					return ctx.Err()
				}
			})
			defer m.Close()
			if r := src.Run(t.Context()); r.Outcome != migration.Stayed {
				t.Errorf("Run = %+v, want outcome Stayed", r)
			}
			l.stayed(migration.TargetEnded)
		}},
		{"the target's process is killed", func(t *testing.T, l *lab) {
			l.turn(migration.Stayed, func(ctx context.Context) error {
				// The turn may finish before the cleanup does.
				if err := l.s2.target.Load().Machine.Kill(t.Context()); err != nil {
					t.Error(err)
				}
				<-ctx.Done()
				return ctx.Err()
			})
			l.stayed(migration.TargetEnded)
		}},
		{"it comes", func(t *testing.T, l *lab) {
			var waited time.Duration
			began := time.Now()
			r := l.turn(migration.Moved, func(context.Context) error {
				from := time.Now()
				l.runs(l.s1, 10) // the VM keeps running while it waits
				waited = time.Since(from)
				return nil
			})
			if took := time.Since(began) - waited; r.Total > took {
				t.Errorf("the migration took %v without its wait of %v, but Total = %v; want the wait excluded", took, waited, r.Total)
			}
			l.ended(l.s2, migration.TargetRuns)
			l.gone(l.s1)
		}},
	} {
		t.Run(f.name, func(t *testing.T) { l.in(t, f.do) })
	}
	if c := l.nothingLost(l.s2); len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
}

// turn runs a migration from s1 whose target is ready, with f as its Turn function.
func (l *lab) turn(want migration.Outcome, f func(context.Context) error) agent.Result {
	l.t.Helper()
	return l.move(l.s1, want, func(c *agent.SourceConfig) { c.Turn = f })
}
