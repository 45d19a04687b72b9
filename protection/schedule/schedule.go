// Package schedule decides when backups are due, and which restore points are kept. It parses the values of
// --every, --window and --keep. It is pure: times and time zones are passed as arguments.
//
// A schedule divides time into slots, with one backup starting in each. Days are calendar days in the
// schedule's time zone, so a window keeps its time of day across daylight saving changes.
package schedule

import (
	"fmt"
	"strings"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
)

const day = 24 * time.Hour

// The limits of the time between two backups.
const (
	MinEvery = time.Minute
	MaxEvery = 366 * day
)

var everyWords = map[string]time.Duration{
	"hourly": time.Hour, "hour": time.Hour, "daily": day, "day": day, "nightly": day, "night": day, "weekly": 7 * day, "week": 7 * day,
}

// ParseEvery reads the time between two backups, as in 1d, 6h, 30 min or daily.
func ParseEvery(text string) (time.Duration, error) {
	if d, known := everyWords[strings.ToLower(strings.TrimSpace(text))]; known {
		return d, nil
	}
	d, err := quantity.Time(text)
	if err != nil {
		return 0, err
	}
	return d, checkEvery(d)
}

func checkEvery(d time.Duration) error {
	if d < MinEvery || d > MaxEvery || d%time.Minute != 0 {
		return catalog.BackupIntervalRange.Err(d)
	}
	return nil
}

// EveryText returns the time between two backups as ParseEvery reads it.
func EveryText(d time.Duration) string {
	switch {
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dmin", d/time.Minute)
}

// Plan defines when backups start.
type Plan struct {
	Every  time.Duration
	Window Window
	// Since is when the plan was created. The first slot is the one that contains this time, or the next.
	Since time.Time
	// Zone is the time zone of the window and of days; nil means UTC.
	Zone *time.Location
}

// Slot is the interval in which one backup should start, from From (inclusive) to Until (exclusive).
type Slot struct{ From, Until time.Time }

// Check returns an error if the plan is invalid. The other methods require a valid plan.
func (p Plan) Check() error {
	if err := checkEvery(p.Every); err != nil {
		return err
	}
	if err := p.Window.check(); err != nil {
		return err
	}
	if !p.Window.Always() && p.Every > day && p.Every%day != 0 {
		return catalog.BackupIntervalAndWindow.Err(EveryText(p.Every), p.Window)
	}
	return nil
}

// Around returns the latest slot that began at or before a time, if there is one, and the slot after it.
func (p Plan) Around(t time.Time) (latest Slot, there bool, next Slot) {
	if p.Window.Always() && p.Every%day != 0 {
		if t.Before(p.Since) {
			return Slot{}, false, Slot{p.Since, p.Since.Add(p.Every)}
		}
		from := p.Since.Add(t.Sub(p.Since).Truncate(p.Every))
		return Slot{from, from.Add(p.Every)}, true, Slot{from.Add(p.Every), from.Add(2 * p.Every)}
	}
	first, step := p.firstDay(), max(int(p.Every/day), 1)
	// The search begins two steps before the day of t, since a window may reach into the next day.
	for d := first + max((dayOf(t, p.Zone)-first)/step-2, 0)*step; ; d += step {
		for _, s := range p.slotsOn(d, step) {
			switch {
			case !s.Until.After(p.Since):
			case s.From.After(t):
				return latest, there, s
			default:
				latest, there = s, true
			}
		}
	}
}

// BegunBefore returns a plan with the same slots, whose first one is at least two intervals before t. Since must be after t.
func (p Plan) BegunBefore(t time.Time) Plan {
	const spare = 4 // intervals, of which a window and a change of daylight saving time may each cost one
	if p.Window.Always() && p.Every%day != 0 {
		p.Since = p.Since.Add(-p.Since.Sub(t).Truncate(p.Every) - spare*p.Every)
		return p
	}
	step := max(int(p.Every/day), 1)
	days := ((dayOf(p.Since, p.Zone)-dayOf(t, p.Zone))/step + spare) * step
	p.Since = p.Since.In(orUTC(p.Zone)).AddDate(0, 0, -days)
	return p
}

// firstDay returns the day on which the first slot begins.
func (p Plan) firstDay() int {
	d := dayOf(p.Since, p.Zone)
	if p.Window.Always() {
		return d
	}
	for d--; ; d++ {
		if _, until := p.Window.on(d, p.Zone); until.After(p.Since) {
			return d
		}
	}
}

// slotsOn returns the slots that begin with a day's window, or at the time of day of Since where there is
// no window. step is the number of days until the next day with slots.
func (p Plan) slotsOn(d, step int) []Slot {
	if p.Window.Always() {
		h, m, _ := p.Since.In(orUTC(p.Zone)).Clock()
		from := at(d, h*60+m, p.Zone)
		if d == p.firstDay() {
			from = p.Since // Since may be in the repeated hour at the end of daylight saving time
		}
		return []Slot{{from, at(d+step, h*60+m, p.Zone)}}
	}
	from, until := p.Window.on(d, p.Zone)
	if p.Every >= day {
		return []Slot{{from, until}}
	}
	var out []Slot
	for ; from.Before(until); from = from.Add(p.Every) {
		out = append(out, Slot{from, from.Add(min(p.Every, until.Sub(from)))})
	}
	return out
}

// Verdict is the action that a plan requires at a given time.
type Verdict int

// The verdicts.
const (
	// Wait means that the latest slot was handled, or that there is no slot yet.
	Wait Verdict = iota
	// Due means that a backup should start now.
	Due
	// Missed means that a slot has passed without being handled.
	Missed
)

// Judge returns the action required now, and its slot. done is the start of the last handled slot, or the
// zero time. If several slots have passed, only the last is reported as missed.
func (p Plan) Judge(now, done time.Time) (Verdict, Slot) {
	s, there, _ := p.Around(now)
	if !there || !s.From.After(done) {
		return Wait, Slot{}
	}
	if !now.Before(s.Until) {
		return Missed, s
	}
	if before, there, _ := p.Around(s.From.Add(-time.Millisecond)); there && before.From.After(done) {
		return Missed, before
	}
	return Due, s
}

// Recent returns the oldest acceptable time of a VM's latest restore point: the start of the slot before the
// current one. It returns false while there is no such slot.
func (p Plan) Recent(now time.Time) (time.Time, bool) {
	s, there, _ := p.Around(now)
	if there {
		s, there, _ = p.Around(s.From.Add(-time.Millisecond))
	}
	return s.From, there
}

func orUTC(z *time.Location) *time.Location {
	if z == nil {
		return time.UTC
	}
	return z
}

// dayOf returns the calendar day of a time, counted from 1 January 1970.
func dayOf(t time.Time, z *time.Location) int {
	y, m, d := t.In(orUTC(z)).Date()
	return int(time.Date(y, m, d, 0, 0, 0, 0, time.UTC).Unix() / int64(day/time.Second))
}

// at returns the time of a minute of a day.
func at(d, minute int, z *time.Location) time.Time {
	return time.Date(1970, 1, 1+d, 0, minute, 0, 0, orUTC(z))
}
