package csv

import "time"

// Silence measures how long each node has left the same recall unanswered. The caller polls the coordinator
// and calls Tick. Time in which the coordinator itself was blocked is not charged to any node.
type Silence struct{ of map[NodeID]owed }

type owed struct {
	what uint64
	time time.Duration
}

// Tick records which recall each node has left unanswered (Leases.Owing), and how long the coordinator was
// blocked only by these recalls since the last call.
func (s *Silence) Tick(owing map[NodeID]uint64, d time.Duration) {
	next := make(map[NodeID]owed, len(owing))
	for n, what := range owing {
		o := owed{what: what}
		if have, ok := s.of[n]; ok && have.what == what {
			o.time = have.time + d
		}
		next[n] = o
	}
	s.of = next
}

// Of returns how long each node has left its recall unanswered.
func (s *Silence) Of() map[NodeID]time.Duration {
	out := make(map[NodeID]time.Duration, len(s.of))
	for n, o := range s.of {
		out[n] = o.time
	}
	return out
}
