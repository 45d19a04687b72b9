package history

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"quorate/cluster/rules/series"
)

// busyVMs returns samples of VMs that are all under load, and so have no small values.
func busyVMs(first, count int, step time.Duration) (samples []series.Sample) {
	for i := range count {
		s := series.Sample{Key: series.OfVM(strconv.Itoa(first + i)), Seconds: int(step.Seconds())}
		for m, typical := range map[series.Metric]float64{
			series.CPU: 2, series.CPUs: 8, series.CPUWait: 0.2, series.Memory: 32 << 30, series.MemorySize: 64 << 30, series.HostMemory: 64 << 30,
			series.Reads: 2000, series.Writes: 1000, series.DiskTime: 3, series.ReadBytes: 100 << 20, series.WrittenBytes: 50 << 20,
			series.Received: 20 << 20, series.Sent: 20 << 20,
		} {
			s.Values[m] = typical * (0.5 + rand.Float64())
		}
		samples = append(samples, s)
	}
	return samples
}

// BenchmarkYear fills every tier for 1,000 VMs on four nodes, without the limit on the size, and reads the charts of one VM.
func BenchmarkYear(b *testing.B) {
	const nodes, perNode = 4, 250
	s, now := open(b.TempDir()), time.Now()
	for _, tier := range series.Tiers {
		for node := range nodes {
			frame := series.Encode(busyVMs(node*perNode, perNode, tier.Step()))
			for p := tier.At(now.Add(-tier.Keep())); p.End().Before(now); p = p.Plus(1) {
				s.addFrame(p, uint64(node+1), uint32(tier.Step().Minutes()), frame)
				if !s.flush() {
					b.Fatal(s.Fault())
				}
			}
		}
	}
	began := time.Now()
	s = open(s.dir)
	loaded, size := time.Since(began), s.size
	s.maxSize = 2 * maxSize
	s.maintain(b.Context(), now)
	for _, r := range []struct {
		name string
		span time.Duration
	}{{"hour", time.Hour}, {"month", 30 * 24 * time.Hour}, {"year", 365 * 24 * time.Hour}} {
		b.Run(r.name, func(b *testing.B) {
			tier := s.TierFor(now.Add(-r.span), now, now, 800)
			for b.Loop() {
				if points, err := s.Read(b.Context(), series.OfVM("777"), tier.At(now.Add(-r.span)), tier.At(now)); len(points) < 55 {
					b.Fatalf("read %d points: %v", len(points), err)
				}
			}
			b.ReportMetric(float64(size)/(1<<30), "GiB-on-disk")
			b.ReportMetric(loaded.Seconds(), "s-to-load")
		})
	}
}
