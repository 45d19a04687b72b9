package iscsi

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// Timings for path selection.
const (
	// probeEvery is the interval between a probe's response and the next probe.
	probeEvery = 200 * time.Millisecond
	// overtakenBy is the number of consecutive probes, all sent after a path's outstanding probe, that
	// another path must complete to overtake it. A slow SAN or a paused node delays all paths alike, so that
	// no path is overtaken.
	overtakenBy = 3
	// silentFor is the minimum time without a response before a path is abandoned. TCP retransmits a lost
	// segment after 200 ms, and again 400 ms later.
	silentFor = 700 * time.Millisecond
	// steadyFor is how long a path must have been healthy before it replaces another working path.
	steadyFor = 10 * time.Second
	// shunFor replaces steadyFor for a path on which the data session has failed.
	shunFor = time.Minute
	// A path is abandoned for its latency if that exceeds another path's by both the factor slowerTimes and
	// the margin slowerBy. This happens at most once per restFor, because the load itself may be the cause.
	slowerTimes = 4
	slowerBy    = 10 * time.Millisecond
	restFor     = 10 * time.Minute
	// samples is the number of probes whose shortest round trip is taken as the latency.
	samples = int(steadyFor / probeEvery)
)

// health holds the probe results of one path. It has no clock: times are passed as arguments.
type health struct {
	// portal is the path's address: a portal, or an alias.
	portal string
	// fault is the reason why the path does not lead to the LUN. It is nil if the path works, or has not been
	// probed yet.
	fault  error
	access scsi.Access
	// since is when the path began working in its current access state; zero while it does not work.
	since time.Time
	// asked is when the outstanding login or probe was sent, or zero.
	asked time.Time
	// answered holds the send times of the most recently completed probes, oldest first.
	answered [overtakenBy]time.Time
	trips    []time.Duration
	// dropped is when the data session last failed on this path.
	dropped time.Time
}

// recordResponse records that the outstanding probe has completed.
func (h *health) recordResponse(now time.Time, access scsi.Access) {
	if trip := now.Sub(h.asked); h.since.IsZero() || access != h.access || trip >= silentFor {
		h.since = now
	}
	h.trips = append(h.trips[max(0, len(h.trips)-samples+1):], now.Sub(h.asked))
	copy(h.answered[:], h.answered[1:])
	h.answered[overtakenBy-1] = h.asked
	h.fault = nil
	h.access = access
	h.asked = time.Time{}
}

// fail records that the path does not lead to the LUN.
func (h *health) fail(err error) { *h = health{portal: h.portal, fault: err, dropped: h.dropped} }

func (h *health) works() bool { return !h.since.IsZero() }

func (h *health) latency() time.Duration {
	if len(h.trips) == 0 {
		return 0
	}
	return slices.Min(h.trips)
}

func (h *health) silent(now time.Time, d time.Duration) bool {
	return !h.asked.IsZero() && now.Sub(h.asked) >= d
}

// serves reports whether the path responds and executes reads and writes, or will soon.
func (h *health) serves(now time.Time) bool {
	return h.works() && !h.silent(now, silentFor) && h.access != scsi.Standby && h.access != scsi.Unavailable
}

// rank orders usable paths by access state; lower is better.
func (h *health) rank() int {
	return slices.Index([]scsi.Access{scsi.NonOptimized, scsi.Transitioning}, h.access) + 1
}

// suspect returns how much longer the path is avoided after the data session failed on it. A controller may
// respond to probes and to nothing else.
func (h *health) suspect(now time.Time) time.Duration { return max(0, steadyFor-now.Sub(h.dropped)) }

// overtaken reports whether a path is silent while another path responds.
func overtaken(h *health, all []*health, now time.Time) bool {
	return h.silent(now, silentFor) && slices.ContainsFunc(all, func(other *health) bool { return other.answered[0].After(h.asked) })
}

// best returns the best usable path that passes the filter, or nil.
func best(all []*health, now time.Time, pass func(*health) bool) (found *health) {
	for _, h := range all {
		if !h.serves(now) || !pass(h) {
			continue
		}
		if found == nil ||
			cmp.Or(cmp.Compare(h.suspect(now), found.suspect(now)), h.rank()-found.rank(), cmp.Compare(h.latency(), found.latency())) < 0 {
			found = h
		}
	}
	return found
}

func anyPath(*health) bool { return true }

// move is a decision to switch to another path. The zero value means no switch.
type move struct {
	to  *health
	why string
	// urgent means that the current path is unusable, so the switch does not wait for its commands.
	urgent bool
}

// choose decides whether to switch away from the active path. heard is when a command last completed on that
// path, and moved is the time of the last switch.
func choose(used *health, all []*health, now, heard, moved time.Time) move {
	why := ""
	switch quiet := now.Sub(heard) >= silentFor; {
	case used.works() && (used.access == scsi.Standby || used.access == scsi.Unavailable):
		why = "its access state is " + string(used.access)
	case used.fault != nil && (quiet || errors.Is(used.fault, disk.ErrNotReady)):
		why = used.fault.Error()
	case overtaken(used, all, now) && quiet:
		why = "the path does not respond, but another path does"
	}
	if why != "" {
		return move{best(all, now, func(h *health) bool { return h != used }), why, true}
	}
	to := best(all, now, func(h *health) bool { return now.Sub(h.since) >= steadyFor && now.Sub(h.dropped) >= shunFor })
	switch {
	case to == nil || to == used || !used.works():
	case to.rank() < used.rank() && now.Sub(used.since) >= steadyFor:
		return move{to: to, why: "its access state is " + string(used.access)}
	case to.rank() == used.rank() && now.Sub(moved) >= restFor && len(used.trips) == samples &&
		used.latency() > max(slowerTimes*to.latency(), to.latency()+slowerBy):
		return move{to: to, why: "another path is much faster"}
	}
	return move{}
}

// Alternatives filters the portals that a discovery at asked returned for one target, keeping those worth
// trying as paths. If only one remains, it returns nil: that portal is the one that was asked, under the
// target's own name for it.
func Alternatives(asked string, named []string) []string {
	here, _ := netip.ParseAddrPort(asked)
	named = slices.DeleteFunc(slices.Clone(named), func(portal string) bool {
		at, err := netip.ParseAddrPort(portal)
		ip := at.Addr()
		return err == nil && (ip.IsUnspecified() || ip.IsLinkLocalUnicast() || ip.IsLoopback() && !here.Addr().IsLoopback())
	})
	if len(named) < 2 {
		return nil
	}
	return named
}
