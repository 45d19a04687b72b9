package coordinator

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/volume"
	"quorate/host/disk"
)

const (
	// unmapPoll is how often an idle coordinator looks for freed space, and for claims that it can release.
	unmapPoll = 500 * time.Millisecond
	// maxClaimBytes limits a claim, and with it one UNMAP and the space that a lost coordinator withholds.
	maxClaimBytes = 256 << 20
	// maxUnmapBackoff limits the delay after an error, which doubles each time. An UNMAP that times out costs
	// all nodes a reset of the LUN, so it must not be repeated often.
	maxUnmapBackoff = time.Hour
)

// errUnsafeUnmap means that nothing could prove the end of an UNMAP that got no response.
var errUnsafeUnmap = errors.New("the SAN is not known to refuse UNMAP from a fenced node, and the coordinator has several paths " +
	"to the LUN or uses a device of the kernel")

// UnmapSettings say how a coordinator returns free space to a thinly provisioned SAN.
type UnmapSettings struct {
	// Rate is the limit in bytes per second. With 0, no space is returned.
	Rate int64
	// Fenceable means that the target refuses an UNMAP from a node whose key was removed.
	Fenceable bool
}

// UnmapStatus is the state of returning free space to the SAN.
type UnmapStatus struct {
	UnmapSettings
	// SweptPercent is the progress of the first pass over all free space.
	SweptPercent int
	// Withheld is the free space, in bytes, that files cannot use because an UNMAP of it may still arrive.
	Withheld int64
	// Fault is why the last attempt failed, or empty.
	Fault string
}

// unmapper is the coordinator's state of returning free space, guarded by mu.
type unmapper struct {
	settings UnmapSettings
	changed  chan struct{} // interrupts a pause after the settings have changed
	limits   *disk.UnmapLimits
	active   bool   // a claim withholds space that will be free in a moment
	finished uint64 // counts the claims that were active
	fault    string
}

// SetUnmap starts, changes or stops returning free space. A coordinator begins with it stopped. An UNMAP in
// progress is completed.
func (c *Coordinator) SetUnmap(s UnmapSettings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s == c.unmap.settings {
		return
	}
	c.unmap.settings, c.unmap.fault = s, ""
	c.v.TrackFreedSpace(s.Rate > 0)
	c.log.Info("changed the return of free space to the SAN", zap.Int64("bytes_per_second", s.Rate), zap.Bool("fenceable", s.Fenceable))
	select {
	case c.unmap.changed <- struct{}{}:
	default:
	}
}

func (c *Coordinator) unmapStatusLocked() UnmapStatus {
	s := UnmapStatus{UnmapSettings: c.unmap.settings, Fault: c.unmap.fault}
	if s.Rate > 0 {
		s.SweptPercent = c.v.SweptPercent()
	}
	for _, claim := range c.v.AbandonedClaims() {
		s.Withheld += claim.Bytes()
	}
	return s
}

// returnFreeSpace runs until the coordinator stops. It releases abandoned claims even if no space is to be
// returned.
func (c *Coordinator) returnFreeSpace() {
	var next time.Time // of the next claim
	backoff := unmapPoll
	for {
		c.releaseEndedClaims()
		if !time.Now().Before(next) {
			pause, err := c.unmapOnce()
			if err != nil {
				backoff = min(2*backoff, maxUnmapBackoff)
				pause = backoff
			} else if pause != unmapPoll { // an idle poll proves nothing
				backoff = unmapPoll
			}
			next = time.Now().Add(pause)
		}
		select {
		case <-c.quit:
			return
		case <-c.unmap.changed:
			next, backoff = time.Time{}, unmapPoll
		case <-time.After(min(time.Until(next), unmapPoll)):
		}
	}
}

// releaseEndedClaims frees the space of abandoned claims whose commands can no longer take effect.
func (c *Coordinator) releaseEndedClaims() {
	c.mu.Lock()
	defer c.mu.Unlock()
	ended := slices.DeleteFunc(c.v.AbandonedClaims(), func(claim *volume.UnmapClaim) bool {
		var connected uint64
		if s := c.sessions[claim.Sender.Node]; s != nil {
			connected = s.incarnation
		}
		return !claim.Sender.UnmapEnded(c.o.Node, connected)
	})
	if len(ended) == 0 || c.stopping {
		return
	}
	c.mu.Unlock()
	err := c.o.Settle(c.ctx)
	c.mu.Lock()
	if err != nil {
		return // the next poll retries
	}
	for _, claim := range ended {
		c.v.ReleaseClaim(claim, false)
	}
	c.changedLocked()
}

// unmapOnce claims free space and unmaps it. It returns how long to wait before the next call.
func (c *Coordinator) unmapOnce() (pause time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	u := &c.unmap
	if u.settings.Rate == 0 || c.stopping || len(c.awaited) > 0 {
		return unmapPoll, nil
	}
	defer func() {
		if err != nil && !c.stopping && u.settings.Rate > 0 {
			u.limits, u.fault = nil, err.Error() // the limits may have changed
			c.log.Warn("failed to return free space to the SAN", zap.Error(err))
		}
	}()
	if u.limits == nil {
		c.mu.Unlock()
		limits, err := disk.UnmapLimitsOf(c.ctx, c.o.Device)
		c.mu.Lock()
		if err != nil {
			return 0, err
		}
		u.limits = &limits
	}
	settings := u.settings
	if !settings.Fenceable && !c.o.OneSession {
		return 0, errUnsafeUnmap
	}
	sender := csv.UnmapSender{Node: c.o.Node, Incarnation: c.o.Incarnation, Fenceable: settings.Fenceable}
	claim, more := c.v.ClaimForUnmap(sender, *u.limits, min(settings.Rate, maxClaimBytes))
	if claim == nil && more {
		return time.Millisecond, nil
	} else if claim == nil {
		u.fault = ""
		return unmapPoll, nil
	}
	began := time.Now()
	if err := c.unmapClaimLocked(claim, *u.limits); err != nil {
		return 0, err
	}
	u.fault = ""
	// A SAN that is slower than the rate spends at most half of its time on UNMAP.
	took := time.Since(began)
	return max(time.Duration(float64(claim.Bytes())/float64(settings.Rate)*float64(time.Second))-took, took), nil
}

// unmapClaimLocked makes a claim durable, sends its commands without holding mu, and ends the claim.
func (c *Coordinator) unmapClaimLocked(claim *volume.UnmapClaim, limits disk.UnmapLimits) error {
	c.unmap.active = true
	defer func() {
		c.unmap.active = false
		c.unmap.finished++
		c.changedLocked()
	}()
	c.changedLocked()
	for claimed := c.seq; c.durable < claimed && !c.stopping; {
		c.cond.Wait()
	}
	for _, ranges := range limits.Commands(claim.Ranges) {
		if c.stopping || c.unmap.settings.Rate == 0 {
			c.v.ReleaseClaim(claim, false)
			return nil
		}
		c.mu.Unlock()
		err := disk.Unmap(c.ctx, c.o.Device, ranges)
		c.mu.Lock()
		if err != nil {
			c.v.AbandonClaim()
			return err
		}
	}
	c.v.ReleaseClaim(claim, true)
	return nil
}

// awaitUnmap waits until the claim whose commands are in progress has ended, since its space is reported as
// free. Each command has a timeout.
func (r *request) awaitUnmap() error {
	finished := r.unmap.finished
	return r.wait(func() bool { return !r.unmap.active || r.unmap.finished != finished })
}
