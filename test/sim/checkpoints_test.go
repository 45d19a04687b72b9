package sim

import "testing"

// TestCheckpointsPreserveDataUnderFaults checks that each VM reads back its own writes, or the checkpoint
// that it reverted to, whatever fails while layers are added and merged.
func TestCheckpointsPreserveDataUnderFaults(t *testing.T) {
	var all Done
	for seed := range uint64(6) {
		all.add(check(t, Options{Seed: seed + 1, Theme: checkpointsTheme.name}).Done)
	}
	if all.Checkpoints == 0 || all.Reverts == 0 || all.Merges == 0 || all.Moves == 0 || all.NodesDown == 0 {
		t.Errorf("activity = %+v, want checkpoints, reverts, merges, migrations and node failures", all)
	}
}
