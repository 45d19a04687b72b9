package sim

import (
	"testing"
	"time"
)

// TestLateUnmapHitsNoReusedSpace returns free space while coordinators hang, fail and move.
func TestLateUnmapHitsNoReusedSpace(t *testing.T) {
	var all Done
	for seed := range uint64(2) {
		all.add(check(t, Options{Seed: seed + 1, Theme: unmapTheme.name, Length: 8 * time.Minute}).Done)
	}
	if all.Unmaps == 0 || all.ClaimsWithheld == 0 || all.Fences == 0 {
		t.Errorf("activity = %+v, want UNMAPs, withheld claims and fences", all)
	}
}
