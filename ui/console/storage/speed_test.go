package storage

import (
	"fmt"
	"testing"
	"time"

	"quorate/cluster/api/apipb"
)

func TestSpeeds(t *testing.T) {
	var s speeds
	now := time.Unix(1_800_000_000, 0)
	of := func(node string, read, written uint64) *apipb.VolumeTraffic {
		return &apipb.VolumeTraffic{Volume: "V", Node: node, ReadBytes: read, WrittenBytes: written}
	}
	for i, step := range []struct {
		after  time.Duration
		counts []*apipb.VolumeTraffic
		want   *speed
	}{
		{0, []*apipb.VolumeTraffic{of("s1", 1000, 1000), of("s2", 0, 0)}, nil},
		{2 * time.Second, []*apipb.VolumeTraffic{of("s1", 1200, 1400), of("s2", 20, 0)}, &speed{110, 200}},
		// s1 has restarted, s3 is new
		{time.Second, []*apipb.VolumeTraffic{of("s1", 5, 5), of("s2", 30, 7), of("s3", 9999, 9999)}, &speed{10, 7}},
		{time.Hour, []*apipb.VolumeTraffic{of("s2", 99999, 99999)}, nil},
	} {
		now = now.Add(step.after)
		s.add(now, step.counts)
		if got := s.byVolume["V"]; fmt.Sprint(got) != fmt.Sprint(step.want) {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
}
