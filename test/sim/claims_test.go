package sim

import "testing"

func TestClaimsHoldUnderFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: claimsTheme.name}, 3, "restores, starts and node failures", func(all Done) bool {
		return all.Replaced > 0 && all.Starts > 0 && all.NodesDown > 0
	})
}
