package agent_test

import (
	"strings"
	"testing"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestThrottleRisesWhenQEMUHasAppliedIt checks the model's assumptions against QEMU. With rounds of seconds, the
// second step is taken only if QEMU has accepted the first, applied all of it, and reported that.
func TestThrottleRisesWhenQEMUHasAppliedIt(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{DirtyMiB: 20, HotMiB: 16})
	l.start(l.s1)
	var s *agent.Source
	var steps []string
	s, m := l.source(l.s1, func(c *agent.SourceConfig) {
		c.TrustQEMU = true // the copy is never used
		c.Options.Bandwidth = 4 << 20
		c.Options.Remedies = []migration.Remedy{migration.RemedyPause, migration.RemedyThrottle}
		c.Note = func(text string) {
			steps = append(steps, text)
			if len(steps) == 2 {
				s.Cancel("test")
			}
		}
	})
	defer m.Close()
	r := s.Run(t.Context())
	if r.Outcome != migration.Stayed || len(steps) != 2 || !strings.Contains(steps[0], "20 %") || !strings.Contains(steps[1], "40 %") {
		t.Errorf("Run = %+v after the remedies %q, want a cancellation after throttles of 20 and 40 %%", r, steps)
	}
	l.ended(l.s2, migration.TargetEnded)
}
