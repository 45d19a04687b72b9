package capture

import (
	"math"
	"testing"
)

func TestBackupPausesOnlyWhereThatHelpsTheGuest(t *testing.T) {
	for what, c := range map[string]struct {
		reading, paused load
		want            float64
	}{
		"an idle guest":                    {load{4, 0.02}, load{}, 1},
		"a busy guest before any pause":    {load{50, 0.1}, load{}, minShare},
		"a guest that reading blocks":      {load{}, load{50, 0.1}, minShare},
		"a guest that is slow either way":  {load{100, 3}, load{10, 0.3}, maxShare},
		"a guest that reading slows by .6": {load{100, 0.16}, load{100, 0.1}, 0.5},
		"a guest that reading slows a lot": {load{100, 5}, load{100, 0.1}, minShare},
	} {
		if got := readingShare(c.reading, c.paused); math.Abs(got-c.want) > 0.001 {
			t.Errorf("with %s, a backup reads %.2f of the time, want %.2f", what, got, c.want)
		}
	}
}
