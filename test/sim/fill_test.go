package sim

import (
	"testing"
	"time"
)

// TestVMsThatRunBeforeTheirDisksAreCopiedLoseNoWrite checks each read of a VM, whatever fails during the copy and the merge.
func TestVMsThatRunBeforeTheirDisksAreCopiedLoseNoWrite(t *testing.T) {
	checkSeeds(t, Options{Theme: fillsTheme.name}, 4, "copies that end, that are resumed, merges and node failures", func(all Done) bool {
		return all.Fills > 0 && all.ResumedFills > 0 && all.Merges > 0 && all.NodesDown > 0
	})
}

// In this run clusterd crashes after a restore has replaced the directory, and before the database has its list of checkpoints.
func TestInterruptedRestoreHoldsItsRestorePoint(t *testing.T) {
	check(t, Options{Seed: 1798608997297060, Theme: fillsTheme.name, Until: 5 * time.Minute})
}
