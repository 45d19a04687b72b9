package cluster

import "testing"

// TestForceFollowsWhatTheStorageShows forces quorum on s1, which has missed a force on s2 by this or by an earlier version.
func TestForceFollowsWhatTheStorageShows(t *testing.T) {
	other := newDB(t)
	other.Force(2, 5)
	const dated = 1_800_000_000
	for _, earlier := range []struct{ incarnation, epoch uint64 }{
		{other.s.Cluster.Incarnation, other.s.Volumes["Volume1"].Epoch + 1000},
		{dated*forcedBy + 2, dated + 1000},
	} {
		for place, stored := range map[string]uint64{"witness": earlier.incarnation, "volume": IncarnationOfEpoch(earlier.epoch)} {
			d := newDB(t)
			d.ForceAfter(1, 5, stored)
			if got, epoch := d.s.Cluster.Incarnation, d.s.Volumes["Volume1"].Epoch; got <= earlier.incarnation || epoch <= earlier.epoch {
				t.Errorf("after reading the %s: incarnation %d with epoch %d, want both above %v", place, got, epoch, earlier)
			}
			if own := IncarnationOfEpoch(d.s.Volumes["Volume1"].Epoch); own > d.s.Cluster.Incarnation {
				t.Errorf("the volume would show the incarnation %d, which is later than its own %d", own, d.s.Cluster.Incarnation)
			}
		}
	}
	if got := IncarnationOfEpoch(12345); got != 0 {
		t.Errorf("a volume of a cluster that was never forced shows the incarnation %d, want 0", got)
	}
}
