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
	// speedInterval is how often the nodes are asked for their traffic while somebody looks at it.
	speedInterval = 3 * time.Second
	// forgetSpeed is how old a speed may be, and over how long it may be averaged.
	forgetSpeed = 2 * recordInterval
)

// speed is what all nodes together read from a volume and write to it, in bytes a second.
type speed struct{ Read, Written int64 }

// speeds are those of the volumes between the last two times that the nodes were asked.
type speeds struct {
	mu       sync.Mutex
	asking   bool
	at       time.Time
	counts   map[[2]string]*apipb.VolumeTraffic // by volume and node
	byVolume map[string]*speed                  // replaced, never changed
}

// add takes the counters of the nodes. One that is new, or has begun again, counts from the next time on.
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

// speedsNow returns the latest speeds by volume, and has newer ones fetched. No page waits for other nodes.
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
	now := time.Now() // nodes that answer do so at once, while the call also waits for those that do not
	if res, err := c.client(user{role: access.Reader}).CsvTraffic(ctx, connect.NewRequest(&apipb.CsvTrafficRequest{})); err == nil {
		all = res.Msg.Traffic
	}
	c.speeds.add(now, all)
	c.speeds.mu.Lock()
	defer c.speeds.mu.Unlock()
	c.speeds.asking = false
}
