package quorum

import (
	"fmt"
	"time"

	"quorate/internal/mutant"
)

// Beat is the witness's heartbeat block: the node that hosts the witness, and a counter that changes while
// that node is alive.
type Beat struct {
	// Generation is incremented at each takeover. It is 0 if no node has hosted the witness yet.
	Generation uint64
	Host       uint64
	Counter    uint64
	// Released is set by a host that has released the witness.
	Released bool
	// Incarnation (of the cluster) and Voter identify the witness, because a later witness may reuse the same
	// location. Both are 0 if no node has hosted the witness yet.
	Incarnation, Voter uint64
}

// Precedes reports whether voter is an earlier witness than the one now at this location, so its host has not
// yet learned of the replacement. It returns false across cluster incarnations, because Force starts from a
// database copy that may be stale.
func (b Beat) Precedes(incarnation, voter uint64) bool {
	return b.Incarnation == incarnation && b.Voter > voter
}

// Timing holds the timeouts of witness arbitration.
type Timing struct {
	// Window is how long the block must have been unchanged.
	Window time.Duration
	// MaxGap is the longest time between two reads that prove that the block was unchanged: a
	// longer gap restarts the window.
	MaxGap time.Duration
}

// Situation is a node's view of the cluster when it decides on a witness takeover.
type Situation struct {
	Self uint64
	// Leader is the leader's node ID, or 0 if no leader was heard from within an election timeout.
	Leader uint64
	// Wanted reports whether the witness has a vote or should get one.
	Wanted bool
}

// Decision is whether to take over the witness.
type Decision struct {
	Take bool
	// Challenged is set if the block was unchanged for a whole window: the witness cannot have sent
	// any message since Since.
	Challenged bool
	Since      time.Time
	Why        string
}

// Arbiter decides when a node that does not host the witness may take it over. It uses only its own clock.
type Arbiter struct {
	timing Timing
	beat   Beat
	since  time.Time // time of the first read of the current block
	last   time.Time // latest read
	known  bool
	first  bool // the latest read was the first to return the current block
}

// NewArbiter makes an arbiter that has not read the block yet.
func NewArbiter(t Timing) *Arbiter { return &Arbiter{timing: t} }

// SetTiming changes the timing for later reads.
func (a *Arbiter) SetTiming(t Timing) { a.timing = t }

// Saw processes a read of the block; began is when the read began.
func (a *Arbiter) Saw(began time.Time, b Beat) {
	if !a.known || b != a.beat || began.Sub(a.last) > a.timing.MaxGap {
		a.beat = b
		a.since = began
		a.known = true
		a.first = true
	} else {
		a.first = false
	}
	a.last = began
}

// SawUntil records when the latest read ended. The host may have written the block up to that time, so the
// window for a changed block starts no earlier.
func (a *Arbiter) SawUntil(ended time.Time) {
	if a.first {
		a.since = ended
	}
}

// WindowEnd returns the earliest time at which a read can prove that the heartbeat has stopped.
func (a *Arbiter) WindowEnd() time.Time { return a.since.Add(a.timing.Window) }

// Lost records a failed read of the block, which may have changed in the meantime.
func (a *Arbiter) Lost() { a.known = false }

// Beat returns the latest block.
func (a *Arbiter) Beat() (Beat, bool) { return a.beat, a.known }

// Decide reports whether the witness may be taken over now.
func (a *Arbiter) Decide(s Situation) Decision {
	if !a.known || !s.Wanted {
		return Decision{Why: "the witness's block has not been read"}
	}
	still := max(a.last.Sub(a.since), 0)
	first := s.Leader == 0 || s.Leader == s.Self // this node has priority for the takeover
	switch {
	case a.beat.Generation == 0:
		return Decision{Take: first || still >= a.timing.Window, Why: "no node hosts the witness yet"}
	case a.beat.Host == s.Self:
		return Decision{Take: true, Why: "this node hosted the witness before"}
	case a.beat.Released && first:
		return Decision{Take: s.Leader == s.Self || still >= a.timing.Window, Why: fmt.Sprintf("node %d released it", a.beat.Host)}
	case !first && still < 2*a.timing.Window:
		return Decision{Why: fmt.Sprintf("node %d is the leader and has priority", s.Leader)}
	case still < a.timing.Window && !mutant.On("window skipped"):
		return Decision{Why: fmt.Sprintf("no heartbeat of node %d for %v of %v", a.beat.Host, still, a.timing.Window)}
	}
	return Decision{
		Take: true, Challenged: !a.beat.Released, Since: a.since,
		Why: fmt.Sprintf("no heartbeat of node %d for %v", a.beat.Host, still),
	}
}
