package agent

import (
	"slices"
	"testing"
	"time"
)

func TestKVMIsProbedAgainWithBackOff(t *testing.T) {
	var w kvmWatch
	now := time.Unix(0, 0)
	// probes returns the times of the probes within two hours.
	probes := func(device, works bool) (at []time.Duration) {
		for start := now; now.Sub(start) < 2*time.Hour; now = now.Add(kvmInterval) {
			if w.due(now, device) {
				w.record(now, device, works)
				at = append(at, now.Sub(start))
			}
		}
		return at
	}
	if got := probes(false, false); len(got) != 0 {
		t.Errorf("probe times without /dev/kvm = %v, want none", got)
	}
	const s = time.Second
	want := []time.Duration{0, 30 * s, 90 * s, 210 * s, 450 * s, 930 * s, 1890 * s, 3690 * s, 5490 * s}
	if got := probes(true, false); !slices.Equal(got, want) {
		t.Errorf("probe times while KVM fails = %v, want %v", got, want)
	}
	if got := probes(true, true); len(got) != 1 {
		t.Errorf("probe times when KVM begins to work = %v, want one probe", got)
	}
	if got := probes(false, false); !slices.Equal(got, []time.Duration{0}) {
		t.Errorf("probe times when /dev/kvm disappears = %v, want one immediate probe", got)
	}
}
