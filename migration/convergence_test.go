package migration

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// forEachSize runs a test for VMs from 8 GiB to 2 TiB on links from 1 to 100 Gbit/s, with both kinds of QEMU. The
// working set is an eighth of the memory.
func forEachSize(t *testing.T, test func(t *testing.T, w workload)) {
	t.Helper()
	for _, size := range []struct{ memory, gigabits float64 }{
		{8 * gibibyte, 1}, {256 * gibibyte, 1}, {256 * gibibyte, 25}, {2 * tebibyte, 1}, {2 * tebibyte, 10}, {2 * tebibyte, 100},
	} {
		for _, periodic := range []bool{false, true} {
			w := workload{memory: size.memory, used: size.memory, workingSet: size.memory / 8, link: size.gigabits * gigabit}
			w.periodicSearch = periodic
			t.Run(fmt.Sprintf("%vGiB,%vGbit,periodic=%v", size.memory/gibibyte, size.gigabits, periodic), func(t *testing.T) { test(t, w) })
		}
	}
}

// passes returns how long it takes to copy the used memory once and the working set n times.
func (w workload) passes(n float64) time.Duration { return seconds((w.used + n*w.workingSet) / w.link) }

func mustFinish(t *testing.T, r modelResult, within time.Duration) {
	t.Helper()
	if !r.done || r.elapsed > within {
		t.Fatalf("after %v and %d rounds: finished = %v, abandoned = %q; want it finished within %v",
			r.elapsed, r.rounds, r.done, r.abandoned, within)
	}
}

func TestIdleVMOfAnySizeMigratesWithShortPause(t *testing.T) {
	forEachSize(t, func(t *testing.T, w workload) {
		w.writeRate = 2 * mebibyte
		r := migrateModel(w, SourceOptions{})
		mustFinish(t, r, w.passes(1))
		if r.throttledIn != 0 || r.pause > 15*time.Millisecond {
			t.Errorf("throttled in round %d, paused for %v; want no throttle and at most 15ms", r.throttledIn, r.pause)
		}
	})
}

func TestUnusedMemoryCountsAsProgress(t *testing.T) {
	w := workload{memory: 2 * tebibyte, used: gibibyte, workingSet: gibibyte, writeRate: mebibyte, link: gigabit}
	mustFinish(t, migrateModel(w, SourceOptions{}), 10*time.Minute)
}

func TestConvergingCopyIsNotThrottled(t *testing.T) {
	forEachSize(t, func(t *testing.T, w workload) {
		w.writeRate = 0.6 * w.link
		r := migrateModel(w, SourceOptions{})
		mustFinish(t, r, w.passes(3)+time.Minute)
		if r.bulkThrottle > 1 {
			t.Errorf("throttle = %d %%, want at most the initial 1 %%", r.bulkThrottle)
		}
	})
}

func TestBusyVMIsThrottledAtOnce(t *testing.T) {
	forEachSize(t, func(t *testing.T, w workload) {
		w.writeRate = 8 * w.link
		r := migrateModel(w, SourceOptions{})
		mustFinish(t, r, w.passes(10)+2*time.Minute)
		// The second round is the first that copies only the working set.
		if !w.periodicSearch && r.throttledIn != 3 {
			t.Errorf("throttled in round %d, want 3", r.throttledIn)
		}
		if r.pause > 500*time.Millisecond {
			t.Errorf("paused for %v, want at most 500ms", r.pause)
		}
	})
}

func TestThrottleStopsRisingWhenItSuffices(t *testing.T) {
	forEachSize(t, func(t *testing.T, w workload) {
		w.writeRate = 1.5 * w.link
		r := migrateModel(w, SourceOptions{})
		mustFinish(t, r, w.passes(8)+2*time.Minute)
		if r.bulkThrottle > 80 {
			t.Errorf("throttle = %d %%, want at most 80 %%", r.bulkThrottle)
		}
	})
}

func TestCopyWithoutProgressIsAbandoned(t *testing.T) {
	forEachSize(t, func(t *testing.T, w workload) {
		w.writeRate = 100 * w.link
		r := migrateModel(w, SourceOptions{})
		if within := w.passes(16) + 45*time.Minute; !strings.Contains(r.abandoned, "has not shrunk") || r.elapsed > within {
			t.Errorf("after %v: finished = %v, abandoned = %q; want no progress reported within %v", r.elapsed, r.done, r.abandoned, within)
		}
		if r.throttle != 95 {
			t.Errorf("abandoned with a throttle of %d %%, want 95 %% tried first", r.throttle)
		}
	})
}

func TestLongRoundsFollowTheOrderOfRemedies(t *testing.T) {
	w := workload{memory: tebibyte, used: tebibyte, workingSet: 32 * gibibyte, writeRate: 4 * gigabit, link: 10 * gigabit}
	t.Run("more bandwidth makes the throttle unnecessary", func(t *testing.T) {
		r := migrateModel(w, SourceOptions{Bandwidth: int64(gigabit)})
		mustFinish(t, r, 4*time.Hour)
		if r.bandwidth != 0 || r.throttledIn != 0 {
			t.Errorf("bandwidth limit = %v, throttled in round %d; want neither", r.bandwidth, r.throttledIn)
		}
	})
	w.writeRate = 100 * gigabit
	t.Run("a long allowed pause makes the throttle unnecessary", func(t *testing.T) {
		r := migrateModel(w, SourceOptions{MaxPause: time.Minute})
		mustFinish(t, r, w.passes(3))
		if r.throttledIn != 0 {
			t.Errorf("throttled in round %d, want no throttle", r.throttledIn)
		}
	})
	t.Run("no throttle unless it is listed", func(t *testing.T) {
		r := migrateModel(w, SourceOptions{Remedies: []Remedy{RemedyWait, RemedyPause}})
		if r.throttledIn != 0 || !strings.Contains(r.abandoned, "has not shrunk") {
			t.Errorf("throttled in round %d, abandoned = %q; want no throttle and no progress", r.throttledIn, r.abandoned)
		}
	})
}

func TestStalledCopyIsAbandoned(t *testing.T) {
	w := workload{memory: 2 * tebibyte, used: 2 * tebibyte, workingSet: gibibyte, link: gigabit, hangsAfter: time.Hour}
	r := migrateModel(w, SourceOptions{})
	if !strings.Contains(r.abandoned, "copied no memory") || r.elapsed.Truncate(time.Minute) != 62*time.Minute {
		t.Errorf("abandoned after %v: %q; want a stall reported after 62 minutes", r.elapsed, r.abandoned)
	}
}

func TestExplicitTimeoutEndsCopyWithProgress(t *testing.T) {
	w := workload{memory: tebibyte, used: tebibyte, workingSet: gibibyte, link: gigabit}
	if r := migrateModel(w, SourceOptions{Timeout: time.Hour}); !strings.Contains(r.abandoned, "did not finish within 1h") {
		t.Errorf("abandoned after %v: %q; want the timeout of 1h", r.elapsed, r.abandoned)
	}
}

func TestFinalTransferMayTakeTheAllowedPause(t *testing.T) {
	s := NewSource(SourceOptions{PauseLimit: time.Minute, MaxPause: time.Minute})
	got := drive(s, running, Begin{}, TargetReady{}, ItsTurn{}, active, device, wait(time.Minute), sent, TargetLoaded{})
	if want := begun + "ProposeSwitch"; got != want {
		t.Errorf("effects = %q, want %q", got, want)
	}
}
