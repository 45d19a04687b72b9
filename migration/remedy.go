package migration

import (
	"fmt"
	"strings"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/message"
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
	for w := range strings.SplitSeq(s, ",") {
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

// mildThrottles is the number of throttles that are skipped if rounds are long. Each step costs two rounds,
// because QEMU changes its throttle only in every second one (migration_trigger_throttle in its migration/ram.c).
const mildThrottles = 2

// remedies tracks which convergence remedies have been applied.
type remedies struct {
	list []Remedy
	// waitsFrom is the index in list from which RemedyWait has not been applied yet.
	waitsFrom int
	rate      int64 // the bandwidth limit, bytes per second; 0: none
	// lifted is true once the bandwidth limit was raised. The limit is not lowered again.
	lifted        bool
	lowered       bool // lowerPause was applied
	throttleSteps int  // number of throttling steps applied
	// round and since are when the last remedy was applied.
	round int64
	since time.Time
}

// choose returns the remedies to apply now, if any. rounds is the number of rounds that have begun, and
// previous is the latest complete one, which has just ended if ended is true. limit is the pause that is
// allowed now.
//
// Short rounds cost little, so each remedy is tried for several of them. A long round is judged by itself.
func (r *remedies) choose(now time.Time, rounds int64, previous round, ended bool, limit time.Duration, o SourceOptions) []SourceEffect {
	if r.since.IsZero() || previous.judged() {
		r.restartPace(now, rounds)
	}
	switch {
	case !previous.judged():
		if !r.due(now, rounds, o) {
			return nil
		}
		r.restartPace(now, rounds)
		if effects := r.next(limit, 0, o); effects != nil || previous.duration >= minJudgedRound {
			return effects
		}
		return r.lowerPause(limit, o)
	case !ended, previous.converges():
		return nil
	case r.throttleSteps > 0 && previous.throttle < throttles[r.throttleSteps-1]:
		return nil // QEMU had not applied the latest step yet
	}
	return r.next(limit, previous.pauseNeeded(), o)
}

// lowerPause is the last resort for short rounds at MaxPause. QEMU starts a new round as soon as the rest fits
// the allowed pause (migration_iteration_run in its migration/migration.c). A large VM changes so much during the
// search for changed pages that the rest is then slightly too large, again and again. With the initial limit QEMU
// sends almost everything first, so that the rest fits when next returns to MaxPause.
func (r *remedies) lowerPause(limit time.Duration, o SourceOptions) []SourceEffect {
	if r.lowered || limit <= o.PauseLimit {
		return nil
	}
	r.lowered = true
	return []SourceEffect{SetPauseLimit{PauseLimit: o.PauseLimit}}
}

func (r *remedies) restartPace(now time.Time, rounds int64) {
	r.since = now
	r.round = rounds
}

// due reports whether enough time has passed since the last remedy to apply another one.
func (r *remedies) due(now time.Time, rounds int64, o SourceOptions) bool {
	return rounds-r.round >= o.RaiseRounds || rounds-r.round >= 2 && now.Sub(r.since) >= o.RaiseAfter
}

// next returns the first remedy of the list that can still help; nil if there is none. needed is the pause in
// which the remaining memory could be copied, or 0 if that is unknown.
// If MaxPause is too short for that, the allowed pause stays as it is until other remedies have shrunk the
// remaining memory.
func (r *remedies) next(limit, needed time.Duration, o SourceOptions) []SourceEffect {
	note := func(text message.Text) Note {
		textText := catalog.MemoryChangesFaster.With(text)
		return Note{Text: textText.String(), CodedText: textText}
	}
	for i, remedy := range r.list {
		switch remedy {
		case RemedyWait:
			if i >= r.waitsFrom {
				r.waitsFrom = i + 1
				return []SourceEffect{note(catalog.RemedyWaiting.With())}
			}
		case RemedyPause:
			if limit < o.MaxPause && needed <= o.MaxPause {
				enough := (needed + needed/4).Round(time.Millisecond) // a quarter more, since rates vary
				if r.lowered {
					enough = o.MaxPause
				}
				limit = min(max(2*limit, enough), o.MaxPause)
				return []SourceEffect{SetPauseLimit{PauseLimit: limit}, note(catalog.RemedyPause.With(limit))}
			}
		case RemedyBandwidth:
			if r.rate > 0 && (o.MaxBandwidth == 0 || o.MaxBandwidth > r.rate) {
				r.rate, r.lifted = o.MaxBandwidth, true
				return []SourceEffect{SetBandwidth{Rate: r.rate}, note(bandwidthText(r.rate))}
			}
		case RemedyThrottle:
			if needed >= o.RaiseAfter {
				r.throttleSteps = max(r.throttleSteps, mildThrottles)
			}
			if r.throttleSteps < len(throttles) {
				step := throttles[r.throttleSteps]
				r.throttleSteps++
				return []SourceEffect{SetThrottle{Percent: step}, note(catalog.RemedyThrottle.With(step))}
			}
		}
	}
	return nil
}

func bandwidthText(rate int64) message.Text {
	if rate == 0 {
		return catalog.RemedyNoBandwidthLimit.With()
	}
	return catalog.RemedyMoreBandwidth.With(rate >> 20)
}
