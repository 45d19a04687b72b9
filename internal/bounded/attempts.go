package bounded

import (
	"net/netip"
	"sync"
	"time"
)

// Attempts rate-limits attempts per source address: it allows a burst, and then one attempt per interval.
type Attempts struct {
	burst    int
	interval time.Duration

	mu sync.Mutex
	// spent maps each source to the time until which its budget is used up; each attempt costs one interval
	// (the generic cell rate algorithm).
	spent map[netip.Prefix]time.Time
}

// maxSources limits the number of tracked sources. At the limit, the source whose record expires first is
// evicted.
const maxSources = 1024

// NewAttempts returns a limiter that allows a burst of burst attempts, and then one per interval.
func NewAttempts(atOnce int, every time.Duration) *Attempts {
	return &Attempts{burst: atOnce, interval: every, spent: map[netip.Prefix]time.Time{}}
}

// Wait returns how long the client at host:port must wait before its next attempt, or 0 if it may proceed.
func (a *Attempts) Wait(hostPort string, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	spent := a.spent[sourceNetwork(hostOf(hostPort), false)]
	if spent.Before(now) {
		return 0
	}
	return max(0, spent.Sub(now)-time.Duration(a.burst-1)*a.interval)
}

// Count records an attempt by the client at host:port.
func (a *Attempts) Count(hostPort string, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	source := sourceNetwork(hostOf(hostPort), false)
	spent, known := a.spent[source]
	if !known && len(a.spent) >= maxSources {
		a.forgetOneLocked()
	}
	if spent.Before(now) {
		spent = now
	}
	a.spent[source] = spent.Add(a.interval)
}

func (a *Attempts) forgetOneLocked() {
	var first netip.Prefix
	for source, spent := range a.spent {
		if !first.IsValid() || spent.Before(a.spent[first]) {
			first = source
		}
	}
	delete(a.spent, first)
}
