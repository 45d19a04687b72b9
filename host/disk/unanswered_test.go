package disk

import (
	"slices"
	"testing"
	"time"
)

// TestUnansweredCommands checks that a command sent before a reported reset is aborted if it stays
// outstanding, and that a merely slow command only causes a probe of its unit.
func TestUnansweredCommands(t *testing.T) {
	start := time.Unix(1000, 0)
	u := Unanswered{Patience: time.Second}
	due := func(after time.Duration, wantAsk uint64, wantAbort ...uint64) {
		t.Helper()
		if ask, abort := u.Due(start.Add(after)); ask != wantAsk || !slices.Equal(abort, wantAbort) {
			t.Fatalf("after %v: ask %d, abort %v; want %d, %v", after, ask, abort, wantAsk, wantAbort)
		}
	}
	for id := range uint64(4) {
		u.Sent(id+1, start)
	}
	due(999*time.Millisecond, 0)
	u.Answered(1)
	due(time.Second, 2) // probe for the oldest command
	due(1500*time.Millisecond, 0)
	due(2*time.Second, 2)
	u.Sent(5, start.Add(2*time.Second)) // the probe, which returns 29/03
	u.Sent(6, start.Add(2*time.Second))
	u.Answered(5)
	if before := u.Reset(5, start.Add(2*time.Second)); !slices.Equal(before, []uint64{2, 3, 4}) {
		t.Fatalf("Reset(5) = %v, want [2 3 4]", before)
	}
	u.Answered(3) // this target completes a command that the reset aborted
	due(2900*time.Millisecond, 0)
	due(3*time.Second, 6, 2, 4) // 6 was sent after the reset
	due(3*time.Second, 0)
	u.Answered(2)
	u.Answered(4)
	u.Answered(6)
	due(time.Hour, 0)
}
