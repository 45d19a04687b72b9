package mount

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// polls returns how many of n requests, a millisecond apart, are followed by a poll.
func polls(p *pollPolicy, n int, found bool) (polled int) {
	for range n {
		if p.allows(p.checked.Add(time.Millisecond)) {
			polled++
			p.record(found)
		}
	}
	return polled
}

func TestPollsBecomeRareWhileTheyAreInVain(t *testing.T) {
	p := &pollPolicy{hasSpareCPU: func() bool { return true }}
	if n := polls(p, 10_000, false); n == 0 || n > 100 {
		t.Errorf("with a slow SAN, %d of 10,000 requests were followed by a poll, want some, and at most 1 %%", n)
	}
	polls(p, maxSkipped, true)
	if n := polls(p, 100, true); n != 100 {
		t.Errorf("once polls succeed again, %d of 100 requests were followed by one, want all", n)
	}
}

func TestNoPollWhileAThreadWaitsForACPU(t *testing.T) {
	for loadavg, want := range map[string]int{"9.50 8.00 7.00 2/310 77\n": 10, "0.00 0.00 0.00 3/310 77\n": 0, "": 0} {
		p := &pollPolicy{hasSpareCPU: func() bool { return fitsCPUs([]byte(loadavg), 2) }}
		if n := polls(p, 10, true); n != want {
			t.Errorf("with two CPUs and the load %q, %d of 10 requests were followed by a poll, want %d", loadavg, n, want)
		}
	}
}

func TestNoPollOnOneCPUOrInRealTime(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	if canPoll() {
		t.Error("a process with one CPU may poll")
	}
	runtime.GOMAXPROCS(2)
	runtime.LockOSThread() // the thread ends with the test, and so does its policy
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_RR, Priority: 1}, 0); err != nil {
		t.Skipf("needs the privilege of real-time scheduling: %v", err)
	}
	if canPoll() {
		t.Error("a real-time thread may poll")
	}
}
