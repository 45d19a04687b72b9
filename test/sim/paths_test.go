package sim

import "testing"

// TestPathFailoverUnderFaults checks path failover while writes are delayed on the old path and nodes are
// fenced.
func TestPathFailoverUnderFaults(t *testing.T) {
	checkSeeds(t, Options{Theme: pathsTheme.name}, 4, "path changes, fences, late writes and takeovers", func(all Done) bool {
		return all.PathChanges > 0 && all.Fences > 0 && all.LateWrites > 0 && all.Takeovers > 0
	})
}
