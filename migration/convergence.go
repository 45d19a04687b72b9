package migration

import "time"

// Thresholds of convergence.
const (
	// minJudgedRound is the shortest round that is judged. QEMU is polled ten times a second, so the samples
	// miss too much of a shorter one.
	minJudgedRound = time.Second
	// convergingShare is the largest share of the copied memory that a VM may change again, if the copy is to
	// finish without a remedy. The copy then takes at most 1/(1-0.8) = 5 times as long as that of an idle VM.
	convergingShare = 0.8
	// progressShare is the share of the smallest backlog so far to which the backlog must fall to count as
	// progress. Without a margin, the noise of a constant backlog would postpone the timeout again and again.
	progressShare = 0.9
	// passesWithoutProgress is how many times the backlog must have been copied in vain before a migration is
	// abandoned. QEMU applies a throttle up to two rounds late, and the third round shows its effect.
	passesWithoutProgress = 4
)

// round is the time between two of QEMU's searches for changed pages (dirty-sync-count). That is one pass over
// the changed memory, or less in a QEMU that also searches every five seconds
// (cpu_throttle_dirty_sync_timer_tick in its migration/cpu-throttle.c).
//
// Amounts are bytes of guest memory, derived from Sample.Remaining. Unlike Sample.Transferred, they do not
// depend on compression or on pages of zeros.
type round struct {
	duration time.Duration
	copied   int64
	changed  int64 // the memory that must be copied again
	backlog  int64 // the memory that remained afterwards
	throttle int   // the share of CPU time that QEMU took from the VM, in percent
}

// judged reports whether the round was observed well enough for a decision.
func (r round) judged() bool { return r.duration >= minJudgedRound && r.copied > 0 }

// converges reports whether more rounds like this one finish the copy.
func (r round) converges() bool { return float64(r.changed) <= convergingShare*float64(r.copied) }

// pauseNeeded returns how long the backlog takes to copy. The round must be judged.
func (r round) pauseNeeded() time.Duration {
	const longest = 24 * time.Hour // prevents an overflow
	return time.Duration(min(float64(r.duration)*float64(r.backlog)/float64(r.copied), float64(longest)))
}

// convergence derives from QEMU's samples whether a copy approaches its end.
type convergence struct {
	first, last Sample    // of the current round
	roundBegan  time.Time // zero before the first sample
	previous    round     // the latest complete round

	movedAt    time.Time // when memory was last copied
	progressAt time.Time // when the backlog last fell to a new low, or a remedy was applied
	lowest     int64     // that low, in bytes
	copied     int64     // bytes since progressAt
}

// start begins the timeouts.
func (c *convergence) start(now time.Time) {
	c.movedAt = now
	c.progressAt = now
}

// add records a sample, and reports whether it completes a round. Samples without a total are ignored.
func (c *convergence) add(now time.Time, s Sample) (roundEnded bool) {
	if s.Total <= 0 {
		return false
	}
	if c.roundBegan.IsZero() {
		c.lowest = s.Total
		c.last = s
		c.beginRound(now, s)
		return false
	}
	// Rounds that begin and end between two samples show only in Transferred.
	if moved := max(c.last.Remaining-s.Remaining, s.Transferred-c.last.Transferred); moved > 0 {
		c.movedAt = now
		c.copied += moved
	}
	roundEnded = s.Rounds != c.last.Rounds
	if roundEnded {
		c.endRound(now, s)
	}
	c.last = s
	return roundEnded
}

func (c *convergence) beginRound(now time.Time, s Sample) {
	c.first = s
	c.roundBegan = now
}

// endRound ends the current round with the first sample of the next one.
func (c *convergence) endRound(now time.Time, next Sample) {
	c.previous = round{
		duration: now.Sub(c.roundBegan), copied: c.first.Remaining - c.last.Remaining, changed: next.Remaining - c.last.Remaining,
		backlog: next.Remaining, throttle: c.last.Throttle,
	}
	if float64(next.Remaining) < progressShare*float64(c.lowest) {
		c.lowest = next.Remaining
		c.noteProgress(now)
	}
	c.beginRound(now, next)
}

// noteProgress restarts the timeout for a copy that does not converge.
func (c *convergence) noteProgress(now time.Time) {
	c.progressAt = now
	c.copied = 0
}

// futile reports whether the backlog has not shrunk for longer than limit, although it was copied several
// times. Time alone proves nothing, because one round of a large VM can take hours.
func (c *convergence) futile(now time.Time, limit time.Duration) bool {
	return now.Sub(c.progressAt) > limit && c.copied > passesWithoutProgress*max(c.lowest, c.first.Remaining)
}
