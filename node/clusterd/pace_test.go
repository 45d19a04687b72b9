package clusterd

import (
	"testing"

	"quorate/cluster"
	"quorate/node/options"
)

// TestRestartedFounderWaitsNoLongerThanBefore checks that the founding node records its profile like the
// others. A voter does not vote for ten ticks after its start, and without a recorded profile those ticks
// last longer than a lease.
func TestRestartedFounderWaitsNoLongerThanBefore(t *testing.T) {
	normal, err := cluster.ProfileNamed("normal")
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{opt: options.Node{StateDir: t.TempDir()}}
	begun := func(fresh bool) cluster.Profile {
		t.Helper()
		m := &part{n: n, defaultProfile: normal}
		if err := m.initTimings(fresh); err != nil {
			t.Fatal(err)
		}
		return m.timings().Long
	}
	if got := begun(false); got != cluster.Longest() {
		t.Errorf("profile of a node without a recorded one = %s, want the longest", got.Name)
	}
	if got := begun(true); got != normal {
		t.Errorf("profile of the founder = %s, want normal", got.Name)
	}
	if got := begun(false); got != normal {
		t.Errorf("profile of the restarted founder = %s, want normal", got.Name)
	}
}
