package lease

import (
	"errors"
	"fmt"
	"time"

	"quorate/internal/mutant"
)

// DefaultDriftPPM is how much slower than the leader's clock a node's clock may run, in
// millionths. Computer clocks stay within 200 without any adjustment.
const DefaultDriftPPM = 1000

// Lease is a node's permission to run VMs and to write to volumes. The zero value was never granted. Times
// are durations since a fixed instant, on a clock that never stops or jumps.
type Lease struct {
	// DriftPPM has the meaning of DefaultDriftPPM, which replaces 0.
	DriftPPM int64

	until   time.Duration
	span    time.Duration // the length of the lease that ends at until
	granted bool
}

// ErrNoLease means that the lease is not valid.
var ErrNoLease = errors.New("the node has no lease")

// Granted processes a renewal response and returns the lease's new expiry. The request was sent at sentAt,
// the leader last heard from a majority age before it responded, and the lease lasts for duration from then.
// A response never shortens the lease, because the leader that granted the longer lease waits for it to
// expire.
func (l *Lease) Granted(sentAt, age, duration time.Duration) (until time.Duration, err error) {
	if age < 0 || duration <= 0 {
		return l.until, fmt.Errorf("ignored a lease of %v that was already %v old", duration, age)
	}
	ppm := l.DriftPPM
	if ppm == 0 {
		ppm = DefaultDriftPPM
	}
	if mutant.On("lease from the answer") {
		age = -duration / 2
	}
	end := sentAt - age + duration - duration/1e6*time.Duration(ppm)
	if !l.granted || end > l.until {
		l.until = end
		l.span = duration
		l.granted = true
	}
	return l.until, nil
}

// Inherit continues a lease that was granted to an earlier process of the node, on the same clock.
func (l *Lease) Inherit(until, span time.Duration) {
	l.until = until
	l.span = span
	l.granted = true
}

// Valid reports whether the node may still write at the time now.
func (l *Lease) Valid(now time.Duration) bool { return l.granted && now < l.until }

// Remaining is how long the lease is still valid, or 0.
func (l *Lease) Remaining(now time.Duration) time.Duration {
	if !l.Valid(now) {
		return 0
	}
	return l.until - now
}

// Revoke ends a lease that was lost or released. Only the response to a later request can start a new lease.
func (l *Lease) Revoke() {
	l.until = 0
	l.span = 0
	l.granted = false
}

// Span is the length of the present lease, or 0 if there is none.
func (l *Lease) Span() time.Duration { return l.span }

// Until is when the lease ends, or 0 if there is none.
func (l *Lease) Until() time.Duration { return l.until }
