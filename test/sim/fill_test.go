package sim

import "testing"

// TestVMsThatRunBeforeTheirDisksAreCopiedLoseNoWrite checks each read of a VM, whatever fails during the copy and the merge.
func TestVMsThatRunBeforeTheirDisksAreCopiedLoseNoWrite(t *testing.T) {
	checkSeeds(t, Options{Theme: fillsTheme.name}, 4, "copies that end, that are resumed, merges and node failures", func(all Done) bool {
		return all.Fills > 0 && all.ResumedFills > 0 && all.Merges > 0 && all.NodesDown > 0
	})
}
