package sim

import "testing"

func TestClaimsHoldUnderFaults(t *testing.T) {
	var all Done
	for seed := range uint64(3) {
		all.add(check(t, Options{Seed: seed + 1, Theme: claimsTheme.name}).Done)
	}
	if all.Replaced == 0 || all.Starts == 0 || all.NodesDown == 0 {
		t.Errorf("the seeds had %d restores, %d starts and %d lost nodes, want some of each", all.Replaced, all.Starts, all.NodesDown)
	}
}
