package validate

import (
	"strings"
	"testing"

	"quorate/host/disk"
)

func TestUnmapOfAFencedNodeIsTested(t *testing.T) {
	for name, c := range map[string]struct {
		thin, lax    bool
		result, text string
	}{
		"thick":  {false, false, Passed, "not thinly provisioned"},
		"strict": {true, false, Passed, "refuses UNMAP"},
		"lax":    {true, true, Warning, "accepts UNMAP"},
	} {
		a, b := pair()
		for _, m := range a.luns {
			if c.thin {
				m.Thin(disk.UnmapLimits{MaxBytes: 512, MaxRanges: 1, Granularity: 512}, c.lax)
			}
		}
		if got := check(t, validated(t, Options{}, a, b), "UNMAP"); got.Result != c.result || !strings.Contains(got.Text, c.text) {
			t.Errorf("%s: UNMAP check = %v, want %s with %q", name, got, c.result, c.text)
		}
		for url, m := range a.luns {
			if have, err := m.Nexus("look").Reservations(t.Context()); err != nil || len(have.Keys) > 0 {
				t.Errorf("%s: Reservations of %s = %+v, %v, want none", name, url, have, err)
			}
		}
	}
}
