package agent

import (
	"testing"
	"time"
)

func TestStateOfAnySizeCanBeSavedOverOneGigabit(t *testing.T) {
	const mibPerSecond = 100
	for _, memoryMiB := range []uint64{512, 256 << 10, 4 << 20} {
		if got, needed := stateTime(memoryMiB), time.Duration(memoryMiB/mibPerSecond)*time.Second; got < 2*needed {
			t.Errorf("the timeout for %d MiB is %v, want at least twice the %v that the save takes", memoryMiB, got, needed)
		}
	}
}
