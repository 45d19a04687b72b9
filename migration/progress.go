package migration

import "time"

// smoothing is the weight of the latest measurement of a rate.
const smoothing = 0.3

// Sample is QEMU's transfer statistics at one moment. Amounts are in bytes.
type Sample struct {
	// Transferred is the amount sent so far, and Remaining the amount left in this round.
	Transferred, Remaining, Total int64
	// Dirty is how fast the VM changes its memory, in bytes per second.
	Dirty int64
	// Rounds is the number of rounds that have begun.
	Rounds int64
	// Throttle is the share of CPU time that QEMU takes from the VM, in percent.
	Throttle int
}

// Progress is the progress of a migration. Amounts are in bytes, rates in bytes per second.
type Progress struct {
	Phase                  Phase
	Sent, Remaining, Total int64
	Rate, Dirty            int64
	Rounds                 int64
	PauseLimit             time.Duration
	Elapsed                time.Duration
	// Expected is the estimated time until the remaining memory can be sent within the pause; -1 if the copy
	// does not converge at these rates.
	Expected time.Duration
}

// meter calculates rates from samples.
type meter struct {
	last  Sample
	at    time.Time
	rate  int64 // smoothed, bytes a second
	dirty int64
}

// add records a sample. Samples without a total are ignored.
func (m *meter) add(now time.Time, s Sample) {
	if s.Total <= 0 {
		return
	}
	if dt := now.Sub(m.at).Seconds(); !m.at.IsZero() && dt > 0 && s.Transferred >= m.last.Transferred {
		rate := float64(s.Transferred-m.last.Transferred) / dt
		if m.rate > 0 {
			rate = smoothing*rate + (1-smoothing)*float64(m.rate)
		}
		m.rate = int64(rate)
	}
	m.last = s
	m.at = now
	m.dirty = s.Dirty
}

// fits reports whether the rest can be sent within a pause.
func (m *meter) fits(limit time.Duration) bool {
	return m.rate > 0 && float64(m.last.Remaining) <= float64(m.rate)*limit.Seconds()
}

func (m *meter) progress(limit time.Duration) Progress {
	return Progress{
		Sent: m.last.Transferred, Remaining: m.last.Remaining, Total: m.last.Total, Rounds: m.last.Rounds,
		Rate: m.rate, Dirty: m.dirty, PauseLimit: limit,
		Expected: Expected(m.last.Remaining, m.rate, m.dirty, limit),
	}
}

// Expected returns how long it takes until the remaining memory can be sent within limit, if rate
// bytes per second are sent and dirty bytes per second are changed; -1 for never.
//
// Each round sends what the previous one left, and leaves dirty/rate of it. So the rounds are a
// geometric series: the remaining memory shrinks by rate-dirty per second.
func Expected(remaining, rate, dirty int64, limit time.Duration) time.Duration {
	fits := float64(rate) * limit.Seconds()
	if float64(remaining) <= fits {
		return 0
	}
	if rate <= dirty || rate <= 0 {
		return -1
	}
	seconds := (float64(remaining) - fits) / float64(rate-dirty)
	const most = float64(1<<63-1) / float64(time.Second)
	if seconds >= most {
		return -1
	}
	return time.Duration(seconds * float64(time.Second))
}
