package sim

import "testing"

// TestPathFailoverUnderFaults checks path failover while writes are delayed on the old path and nodes are
// fenced.
func TestPathFailoverUnderFaults(t *testing.T) {
	var all Done
	for seed := range uint64(4) {
		all.add(check(t, Options{Seed: seed + 1, Theme: pathsTheme.name}).Done)
	}
	if all.PathChanges == 0 || all.Fences == 0 || all.LateWrites == 0 || all.Takeovers == 0 {
		t.Errorf("activity = %+v, want path changes, fences, late writes and takeovers", all)
	}
	t.Logf("%+v", all)
}
