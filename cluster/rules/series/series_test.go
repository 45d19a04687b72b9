package series

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func randomSamples(r *rand.Rand) (samples []Sample) {
	for i := range r.IntN(20) {
		s := Sample{Key: Key{VM, uint64(i)}, Node: 7, Seconds: 1 + r.IntN(86400), Volume: Key{Volume, 1 + r.Uint64N(1<<31)}, Values: Unknown()}
		for m := range metricCount {
			if r.IntN(3) > 0 {
				s.Values[m] = math.Exp2(30*r.Float64()) * resolutions[m]
			}
		}
		samples = append(samples, s)
	}
	return samples
}

func TestFrameKeepsEachValueWithinItsResolution(t *testing.T) {
	for seed := range uint64(200) {
		want := randomSamples(rand.New(rand.NewPCG(seed, 0)))
		frame := Encode(want)
		got, err := Decode(nil, frame, 7, Key{})
		if err != nil || len(got) != len(want) {
			t.Fatalf("seed %d: decoded %d of %d samples: %v", seed, len(got), len(want), err)
		}
		for i, w := range want {
			g := got[i]
			if g.Key != w.Key || g.Node != w.Node || g.Seconds != w.Seconds || g.Volume != w.Volume {
				t.Fatalf("seed %d: got %+v, want %+v", seed, g, w)
			}
			for m := range metricCount {
				if g.Values.Has(m) != w.Values.Has(m) || math.Abs(g.Values[m]-w.Values[m]) > 0.51*resolutions[m] {
					t.Fatalf("seed %d: metric %d is %g, want %g", seed, m, g.Values[m], w.Values[m])
				}
			}
			if one, _ := Decode(nil, frame, 7, w.Key); len(one) != 1 || one[0].Key != w.Key {
				t.Fatalf("seed %d: the samples of %v are %v", seed, w.Key, one)
			}
		}
	}
}

func TestValuesOutOfRangeAreClamped(t *testing.T) {
	s := Sample{Key: OfVM("a"), Seconds: 60, Values: Unknown()}
	s.Values[Memory], s.Values[Sent] = math.Inf(1), -5
	got, err := Decode(nil, Encode([]Sample{s}), 1, Key{})
	if err != nil || math.IsInf(got[0].Values[Memory], 0) || got[0].Values[Sent] != 0 {
		t.Errorf("got %v, %v; want a finite memory and nothing sent", got, err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Encode(randomSamples(rand.New(rand.NewPCG(1, 0)))))
	f.Fuzz(func(t *testing.T, frame []byte) {
		samples, err := Decode(nil, frame, 1, Key{})
		if err != nil {
			return
		}
		if again, err := Decode(nil, Encode(samples), 1, Key{}); err != nil || len(again) != len(samples) {
			t.Errorf("%d samples became %d: %v", len(samples), len(again), err)
		}
	})
}

func sampleWith(key Key, node uint64, seconds int, values map[Metric]float64) Sample {
	s := Sample{Key: key, Node: node, Seconds: seconds, Values: Unknown()}
	for m, v := range values {
		s.Values[m] = v
	}
	return s
}

func TestLatencyIsWeightedByOperations(t *testing.T) {
	mean := Mean([]Sample{
		sampleWith(OfVM("a"), 1, 60, map[Metric]float64{Reads: 999, Writes: 0, DiskTime: 0.999}),
		sampleWith(OfVM("a"), 1, 60, map[Metric]float64{Reads: 1, Writes: 0, DiskTime: 1, Memory: 100}),
	})
	if got := mean.Values.Latency(); math.Abs(got-0.001999) > 1e-9 {
		t.Errorf("999 reads of 1 ms and one of a second have a latency of %g s", got)
	}
	if mean.Values[Memory] != 100 || mean.Values.Has(CPU) {
		t.Errorf("memory = %g, CPU = %g; want unknown values to be left out", mean.Values[Memory], mean.Values[CPU])
	}
}

func TestNodesMeasureAVMInTurnAndAVolumeTogether(t *testing.T) {
	for key, want := range map[Key]struct {
		seconds int
		reads   float64
	}{OfVM("a"): {60, 20}, {Volume, 1}: {40, 30}} {
		got := OfAllNodes([]Sample{
			sampleWith(key, 1, 20, map[Metric]float64{Reads: 40, Space: 5}),
			sampleWith(key, 2, 40, map[Metric]float64{Reads: 10, Space: 5}),
		})
		if got.Seconds != want.seconds || got.Values[Reads] != want.reads || got.Values[Space] != 5 || got.Node != 2 {
			t.Errorf("%v: got %+v, want %+v", key, got, want)
		}
	}
}

func TestPartsFillTheirPeriod(t *testing.T) {
	for _, tier := range Tiers[1:] {
		p := tier.At(time.Date(2026, 3, 29, 1, 37, 5, 0, time.UTC))
		parts := p.Parts()
		if !parts[0].Start().Equal(p.Start()) || !parts[len(parts)-1].End().Equal(p.End()) {
			t.Errorf("%v has the parts %v", p, parts)
		}
	}
}
