package agent_test

import (
	"strings"
	"testing"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// whenWaiting runs a migration to a target whose bridge does not forward, and calls act when the source reports that.
func (l *lab) whenWaiting(act func(*agent.Source)) agent.Result {
	l.blocked.Store(true)
	var s *agent.Source
	s, m := l.source(l.s1, func(c *agent.SourceConfig) {
		c.Note = func(text string) {
			if strings.Contains(text, "br0 is listening") {
				act(s)
			}
		}
		c.Progress = func(migration.Progress) {
			if l.blocked.Load() {
				l.t.Error("the copy began while the target's bridge did not forward")
			}
		}
	})
	defer m.Close()
	return s.Run(l.t.Context())
}

func TestCopyBeginsWhenTargetForwards(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	l.start(l.s1)
	if r := l.whenWaiting(func(s *agent.Source) { s.Cancel("test") }); r.Outcome != migration.Stayed {
		t.Fatalf("a migration cancelled during the wait ended with %+v, want Stayed", r)
	}
	l.ended(l.s2, migration.TargetEnded)
	l.gone(l.s2)
	if r := l.whenWaiting(func(*agent.Source) { l.blocked.Store(false) }); r.Outcome != migration.Moved {
		t.Fatalf("Run = %+v, want Moved", r)
	}
	l.ended(l.s2, migration.TargetRuns)
}
