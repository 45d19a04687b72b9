package cluster

import "testing"

// TestNodedLearnsThatLargeVolumesAreAllowed checks that a noded of the previous release is configured again if it refuses them.
func TestNodedLearnsThatLargeVolumesAreAllowed(t *testing.T) {
	s := networked(t).State()
	for _, refuses := range []bool{true, false} {
		if got := configOutdated(Local{KeeperRefusesLarge: refuses}, configuration(s, s.Nodes[1])); got != refuses {
			t.Errorf("noded refuses large volumes: %v; configOutdated = %v, want the same", refuses, got)
		}
	}
}
