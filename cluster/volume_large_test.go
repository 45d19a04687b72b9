package cluster

import "testing"

// TestNodedLearnsThatLargeVolumesAreAllowed checks that noded is told when the database has the format, and
// that one which does not know the setting is not configured again and again.
func TestNodedLearnsThatLargeVolumesAreAllowed(t *testing.T) {
	s := networked(t).State()
	for _, c := range []struct {
		format         uint32
		refuses, wants bool
	}{{LargeVolumeFormat - 1, true, false}, {LargeVolumeFormat, true, true}, {LargeVolumeFormat, false, false}} {
		s.Cluster.Format = c.format
		config := configuration(s, s.Nodes[1])
		if want := c.format == LargeVolumeFormat; config.LargeVolumes != want {
			t.Errorf("format %d: LargeVolumes = %v, want %v", c.format, config.LargeVolumes, want)
		}
		if got := configOutdated(Local{KeeperRefusesLarge: c.refuses}, config); got != c.wants {
			t.Errorf("format %d, noded refuses large volumes: %v; configOutdated = %v, want %v", c.format, c.refuses, got, c.wants)
		}
	}
}
