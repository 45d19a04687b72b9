package sim

import "testing"

// TestHotPluggedDisksSurviveFaults checks that hot-plugged disks stay with their VMs under faults.
func TestHotPluggedDisksSurviveFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: hardwareTheme.name}, 4, "hot-plugged disks, migrations and node failures", func(all Done) bool {
		return all.Plugged > 0 && all.Moves > 0 && all.NodesDown > 0
	})
}
