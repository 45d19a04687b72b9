package agent

import (
	"testing"
	"time"
)

// TestVMWithFailingDiskStaysPausedLonger checks that each failed resume doubles the delay, up to a
// limit.
func TestVMWithFailingDiskStaysPausedLonger(t *testing.T) {
	now := time.Unix(0, 0)
	var r retry
	for _, want := range []time.Duration{resumeFirst, 2 * resumeFirst, 4 * resumeFirst} {
		if r = r.failed(now); r.wait != want || !r.at.Equal(now.Add(want)) {
			t.Fatalf("%+v, want a wait of %v", r, want)
		}
	}
	for range 10 {
		r = r.failed(now)
	}
	if r.wait != resumeLast {
		t.Fatalf("retry after 10 more failures = %+v, want a delay of %v", r, resumeLast)
	}
}
