package console

import (
	"cmp"
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
)

const (
	// speedInterval is the polling interval for volume traffic while a page shows it.
	speedInterval = 3 * time.Second
	// forgetSpeed is the maximum age of a speed, and the longest interval over which it is averaged.
	forgetSpeed = 2 * recordInterval
)

// speed is what all nodes together read from a volume and write to it, in bytes a second.
type speed struct{ Read, Written int64 }

// speeds holds the throughput of the volumes between the last two polls.
type speeds struct {
	mu       sync.Mutex
	asking   bool
	at       time.Time
	counts   map[[2]string]*apipb.VolumeTraffic // by volume and node
	byVolume map[string]*speed                  // replaced, never changed
}

// add records the nodes' counters. A new or reset counter is used from the next poll on.
func (s *speeds) add(now time.Time, all []*apipb.VolumeTraffic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, span := s.counts, now.Sub(s.at)
	s.at, s.counts, s.byVolume = now, map[[2]string]*apipb.VolumeTraffic{}, map[string]*speed{}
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
}

// speedsNow returns the latest speeds by volume and starts a refresh in the background, so that no page waits
// for other nodes.
func (c *Console) speedsNow() map[string]*speed {
	s := &c.speeds
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(s.at)
	if !s.asking && age >= speedInterval {
		s.asking = true
		go c.askTraffic()
	}
	if age > forgetSpeed {
		return nil
	}
	return s.byVolume
}

func (c *Console) askTraffic() {
	ctx, cancel := context.WithTimeout(context.Background(), viewTime)
	defer cancel()
	var all []*apipb.VolumeTraffic
	now := time.Now() // responsive nodes reply immediately, but the call also waits for unresponsive ones
	if res, err := c.client(user{role: access.Reader}).CsvTraffic(ctx, connect.NewRequest(&apipb.CsvTrafficRequest{})); err == nil {
		all = res.Msg.Traffic
	}
	c.speeds.add(now, all)
	c.speeds.mu.Lock()
	defer c.speeds.mu.Unlock()
	c.speeds.asking = false
}
