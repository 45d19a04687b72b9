package sim

import "testing"

// TestCheckpointsPreserveDataUnderFaults checks that each VM reads back its own writes, or the checkpoint
// that it reverted to, whatever fails while layers are added and merged.
func TestCheckpointsPreserveDataUnderFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: checkpointsTheme.name}, 6, "checkpoints, reverts, merges, migrations and node failures", func(all Done) bool {
		return all.Checkpoints > 0 && all.Reverts > 0 && all.Merges > 0 && all.Moves > 0 && all.NodesDown > 0
	})
}
