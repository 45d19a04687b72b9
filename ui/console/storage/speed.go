package storage

import (
	"cmp"
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

const (

	// forgetSpeed is the maximum age of a speed, and the longest interval over which it is averaged.
	forgetSpeed = 2 * kit.RecordInterval
)

// speed is what all nodes together read from a volume and write to it, in bytes a second.
type speed struct{ Read, Written int64 }

// speeds holds the throughput of the volumes between the last two polls.
type speeds struct {
	mu sync.Mutex

	at       time.Time
	counts   map[[2]string]*apipb.VolumeTraffic // by volume and node
	byVolume map[string]*speed                  // replaced, never changed
}

// add records the nodes' counters, and returns the speeds. A new or reset counter is used from the next poll on.
func (s *speeds) add(now time.Time, all []*apipb.VolumeTraffic) map[string]*speed {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, span := s.counts, now.Sub(s.at)
	s.at = now
	s.counts = map[[2]string]*apipb.VolumeTraffic{}
	s.byVolume = map[string]*speed{}
	for _, t := range all {
		key := [2]string{t.Volume, t.Node}
		s.counts[key] = t
		old := before[key]
		if old == nil || span <= 0 || span > forgetSpeed || t.ReadBytes < old.ReadBytes || t.WrittenBytes < old.WrittenBytes {
			continue
		}
		sum := cmp.Or(s.byVolume[t.Volume], &speed{})
		sum.Read += int64(float64(t.ReadBytes-old.ReadBytes) / span.Seconds())
		sum.Written += int64(float64(t.WrittenBytes-old.WrittenBytes) / span.Seconds())
		s.byVolume[t.Volume] = sum
	}
	return s.byVolume
}

// speedsNow returns the latest speeds by volume. They are refreshed in the background, so that no page waits for other nodes.
func speedsNow(s *kit.Server) map[string]*speed {
	return kit.CachedForAll(s, func(ctx context.Context) map[string]*speed {
		ctx, cancel := context.WithTimeout(ctx, kit.ViewTime)
		defer cancel()
		now := time.Now() // responsive nodes reply immediately, but the call also waits for unresponsive ones
		res, _ := kit.Message(s.Client(kit.User{Role: access.Reader}).CsvTraffic(ctx, connect.NewRequest(&apipb.CsvTrafficRequest{})))
		return kit.StateOf[speeds](s).add(now, res.GetTraffic()) // none if the call has failed
	})
}
