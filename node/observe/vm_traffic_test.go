package observe

import (
	"testing"
	"time"
)

func TestTrafficMeterDerivesRates(t *testing.T) {
	var meter trafficMeter
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		what     string
		after    time.Duration
		counters trafficCounters
		want     int64 // -1: no rate
	}{
		{"the first measurement", 0, trafficCounters{pid: 1, read: 1000}, -1},
		{"ten seconds later", 10 * time.Second, trafficCounters{pid: 1, read: 6000}, 500},
		{"too soon for another", time.Second, trafficCounters{pid: 1, read: 9000}, 500},
		{"a disk was removed", 10 * time.Second, trafficCounters{pid: 1, read: 10}, 0},
		{"another process", 10 * time.Second, trafficCounters{pid: 2, read: 9000}, -1},
		{"after a long pause", time.Hour, trafficCounters{pid: 2, read: 9900}, -1},
	} {
		now = now.Add(step.after)
		got := meter.measure(now, func() map[string]trafficCounters { return map[string]trafficCounters{"web": step.counters} })["web"]
		if (got == nil) != (step.want < 0) || got != nil && got.DiskRead != step.want {
			t.Errorf("%s: traffic = %v, want a read rate of %d", step.what, got, step.want)
		}
	}
}
