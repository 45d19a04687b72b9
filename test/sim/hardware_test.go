package sim

import "testing"

// TestHotPluggedDisksSurviveFaults checks that hot-plugged disks stay with their VMs under faults.
func TestHotPluggedDisksSurviveFaults(t *testing.T) {
	var all Done
	for seed := range uint64(4) {
		all.add(check(t, Options{Seed: seed + 1, Theme: hardwareTheme.name}).Done)
	}
	if all.Plugged == 0 || all.Moves == 0 || all.NodesDown == 0 {
		t.Errorf("activity = %+v, want hot-plugged disks, migrations and node failures", all)
	}
}
