package load

import (
	"math"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

func TestCurveHasGapsWhereNothingIsKnown(t *testing.T) {
	unknown := math.NaN()
	c := drawCurve([]float64{1, 3, unknown, 0.123, unknown}, 2)
	if c.Line != "M0.0 50.0 10.0 50.0 30.0 0.0H40.0M60.0 93.8 70.0 93.8H80.0" || c.Values != "1 3 - 0.12 -" || c.Latest != "0.12" {
		t.Errorf("curve = %+v", c)
	}
	if old := drawCurve([]float64{1, unknown, unknown, unknown}, 2); old.Latest != "" {
		t.Errorf("the latest value of a VM that has been off for three steps is %q, want none", old.Latest)
	}
}

func TestScaleFitsTheHighestValue(t *testing.T) {
	kind := chartKind{units: rates, least: 1 << 20, curves: []curveKind{{value: func(s sample) *float64 { return s.SentBytesPerSecond }}}}
	for value, want := range map[float64]float64{0: 1 << 20, 610 << 20: 800 << 20, 3 << 30: 3 << 30, 3<<30 + 1<<20: 4 << 30} {
		if in, top := kind.scale([]sample{{SentBytesPerSecond: &value}, {}}); top*in.factor != want {
			t.Errorf("the upper edge for %g is %g, want %g", value, top*in.factor, want)
		}
	}
}

func TestDaysUntilFull(t *testing.T) {
	history := func(usedGiB ...float64) (samples []*apipb.HistorySample) {
		for i, used := range usedGiB {
			samples = append(samples, &apipb.HistorySample{AtMs: (time.Duration(i) * day).Milliseconds(), SpaceUsedBytes: new(used * (1 << 30))})
		}
		return samples
	}
	for _, c := range []struct {
		samples []*apipb.HistorySample
		days    int
		known   bool
	}{
		{history(10, 20), 0, false},
		{history(10, 20, 30, 40), 12, true},
		{history(10, 20, 500, 40, 50, 60), 12, true}, // a file that was there for one day
		{history(40, 40, 40, 40), Never, true},
		{history(40, 30, 20, 10), Never, true},
	} {
		if days, known := growthOf(c.samples).DaysUntilFull(120 << 30); days != c.days || known != c.known {
			t.Errorf("%v: %d days, known = %v; want %d, %v", c.samples, days, known, c.days, c.known)
		}
	}
}
