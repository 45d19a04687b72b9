package series

import "time"

// Tier is a resolution of the history.
type Tier uint8

// The tiers, the finest first. Days are those of UTC.
const (
	Minutes Tier = iota
	TenMinutes
	Hours
	Days
)

// Tiers lists all tiers, the finest first.
var Tiers = []Tier{Minutes, TenMinutes, Hours, Days}

const day = 24 * time.Hour

// Step returns the length of the tier's periods.
func (t Tier) Step() time.Duration {
	return [...]time.Duration{time.Minute, 10 * time.Minute, time.Hour, day}[t]
}

// Keep returns how far back the tier reaches. Each reaches a little beyond a week, a month or a year, so that it has the same day of the
// previous one.
func (t Tier) Keep() time.Duration {
	return [...]time.Duration{8 * day, 35 * day, 400 * day, 400 * day}[t]
}

// At returns the period that contains a time after 1970.
func (t Tier) At(at time.Time) Period { return Period{t, at.Unix() / int64(t.Step()/time.Second)} }

// Period is a step of a tier.
type Period struct {
	Tier   Tier
	Number int64 // of steps since 1970
}

// Start returns the beginning of the period.
func (p Period) Start() time.Time { return time.Unix(p.Number*int64(p.Tier.Step()/time.Second), 0) }

// End returns the beginning of the next period.
func (p Period) End() time.Time { return p.Start().Add(p.Tier.Step()) }

// Plus returns the period that is n steps later.
func (p Period) Plus(n int64) Period { return Period{p.Tier, p.Number + n} }

// Parts returns the periods of the next finer tier within p.
func (p Period) Parts() (parts []Period) {
	if p.Tier == Minutes {
		return nil
	}
	finer := p.Tier - 1
	first := finer.At(p.Start())
	for n := range int64(p.Tier.Step() / finer.Step()) {
		parts = append(parts, first.Plus(n))
	}
	return parts
}
