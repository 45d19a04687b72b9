package migration

import (
	"fmt"
	"strings"
	"time"
)

// Remedy is an action that helps a migration converge.
type Remedy string

// The remedies.
const (
	// RemedyWait waits for a while.
	RemedyWait Remedy = "wait"
	// RemedyPause allows a longer pause, up to MaxPause.
	RemedyPause Remedy = "pause"
	// RemedyBandwidth raises the bandwidth limit to MaxBandwidth.
	RemedyBandwidth Remedy = "bandwidth"
	// RemedyThrottle throttles the VM's CPUs, step by step.
	RemedyThrottle Remedy = "throttle"
)

// DefaultRemedies are applied in this order by default.
func DefaultRemedies() []Remedy { return []Remedy{RemedyPause, RemedyBandwidth, RemedyThrottle} }

// ParseRemedies parses a list separated by commas; an empty one means the default.
func ParseRemedies(s string) ([]Remedy, error) {
	if s == "" {
		return DefaultRemedies(), nil
	}
	var out []Remedy
	for _, w := range strings.Split(s, ",") {
		switch r := Remedy(strings.TrimSpace(w)); r {
		case RemedyWait, RemedyPause, RemedyBandwidth, RemedyThrottle:
			out = append(out, r)
		default:
			return nil, fmt.Errorf("%q is not an action for a migration that does not converge: use wait, pause, bandwidth or throttle", w)
		}
	}
	return out, nil
}

// throttles are the shares of CPU time, in percent, that are taken from a VM one after
// the other (QEMU's max-cpu-throttle).
var throttles = [...]int{20, 40, 60, 80, 95}

// remedies tracks which convergence remedies have been applied.
type remedies struct {
	list []Remedy
	at   int   // index of the next remedy in list
	rate int64 // the bandwidth limit, bytes per second; 0: none
	// lifted is true once the bandwidth limit was raised. The limit is not lowered again.
	lifted        bool
	throttleSteps int // number of throttling steps applied
	// round and since are when the last remedy was applied.
	round int64
	since time.Time
}

// due reports whether enough time has passed since the last remedy to apply another one.
func (r *remedies) due(now time.Time, round int64, o SourceOptions) bool {
	if r.since.IsZero() {
		r.since, r.round = now, round
	}
	return round-r.round >= o.RaiseRounds || round-r.round >= 2 && now.Sub(r.since) >= o.RaiseAfter
}

// next returns the next remedy; nil if there is none. limit is the pause that is allowed now.
func (r *remedies) next(now time.Time, round int64, limit time.Duration, o SourceOptions) []SourceEffect {
	r.since, r.round = now, round
	for ; r.at < len(r.list); r.at++ {
		switch r.list[r.at] {
		case RemedyWait:
			r.at++
			return []SourceEffect{Note{"memory changes faster than it is copied: waiting"}}
		case RemedyPause:
			if limit < o.MaxPause {
				limit = min(2*limit, o.MaxPause)
				return []SourceEffect{
					SetPauseLimit{PauseLimit: limit}, Note{fmt.Sprintf("memory changes faster than it is copied: allowing a pause of %v", limit)},
				}
			}
		case RemedyBandwidth:
			if r.rate > 0 && (o.MaxBandwidth == 0 || o.MaxBandwidth > r.rate) {
				r.at++
				r.rate, r.lifted = o.MaxBandwidth, true
				return []SourceEffect{SetBandwidth{Rate: r.rate}, Note{"memory changes faster than it is copied: " + bandwidthText(r.rate)}}
			}
		case RemedyThrottle:
			if r.throttleSteps < len(throttles) {
				step := throttles[r.throttleSteps]
				r.throttleSteps++
				return []SourceEffect{
					SetThrottle{Percent: step},
					Note{fmt.Sprintf("memory changes faster than it is copied: throttling the VM's CPUs by up to %d %%", step)},
				}
			}
		}
	}
	return nil
}

func bandwidthText(rate int64) string {
	if rate == 0 {
		return "removing the bandwidth limit"
	}
	return fmt.Sprintf("raising the bandwidth limit to %d MiB/s", rate>>20)
}
