package migrations

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// phases maps the API's migration phases (migration.Phase) to their display names.
var phases = []phase{
	{"prepare", i18n.Say("Prepare")},
	{"copy", i18n.Say("Copy")},
	{"settle", i18n.Say("Settle")},
	{"finish", i18n.Say("Pause")},
	{"switch", i18n.Say("Switch owner")},
	{"announce", i18n.Say("Announce")},
}

type phase struct {
	name string
	says i18n.Phrase
}

// Progress shows a migration in progress.
type Progress struct {
	*apipb.MigrationUpdate
	Phases []phaseView
	Says   string // display name of the current phase
	// Polyline points in a 100 by 100 square: the send rate, the dirty rate and the forecast.
	Curve, Dirty, Ahead string
	Now                 float64 // x coordinate at which the forecast begins
	Most                int64   // rate at the top of the chart, in bytes per second
	Seconds             int64   // expected time until the switchover; 0 if unknown
}

// Percent returns the share of the memory that has been sent.
func (v *Progress) Percent() int64 { return 100 * v.Bytes / max(1, v.Bytes+v.Remaining) }

type phaseView struct {
	Says      string
	Done, Now bool
}

// rates records the transfer rates of migrations while a page shows them.
type rates struct {
	mu  sync.Mutex
	all map[uint64]*course
}

type course struct {
	seen        time.Time
	rate, dirty []int64
}

const (
	// maxRates is the number of seconds that a migration's chart covers.
	maxRates = 120
	// forgetRates is how long the rates of a migration are kept without viewers.
	forgetRates = time.Minute
)

// note records a migration's rates, at most once a second, and returns all recorded rates.
func (r *rates) note(u *apipb.MigrationUpdate, now time.Time) (rate, dirty []int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = map[uint64]*course{}
	}
	maps.DeleteFunc(r.all, func(_ uint64, c *course) bool { return now.Sub(c.seen) > forgetRates })
	c := r.all[u.Id]
	if c == nil {
		c = &course{}
		r.all[u.Id] = c
	}
	if now.Sub(c.seen) >= kit.LiveInterval*9/10 {
		c.seen = now
		c.rate, c.dirty = append(c.rate, u.Rate), append(c.dirty, u.DirtyRate)
		if len(c.rate) > maxRates {
			c.rate, c.dirty = c.rate[1:], c.dirty[1:]
		}
	}
	return append([]int64(nil), c.rate...), append([]int64(nil), c.dirty...)
}

// Running returns the migrations in progress.
func Running(a kit.Request) ([]*apipb.MigrationUpdate, error) {
	res, err := a.API.MigrationList(a.Ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(res.Msg.Moves, func(u *apipb.MigrationUpdate) bool { return u.Done || u.Phase == "over" }), nil
}

// ProgressOfVM returns the progress of a VM's migration, or nil if it is not migrating.
func ProgressOfVM(a kit.Request, name string) (*Progress, error) {
	all, err := Running(a)
	for _, u := range all {
		if u.Vm == name {
			return ProgressOf(a, u), nil
		}
	}
	return nil, err
}

// mostAhead is the largest share of a migration's chart that the forecast may take, in percent.
const mostAhead = 60

// ProgressOf records the rates of a migration, and returns its progress.
func ProgressOf(a kit.Request, u *apipb.MigrationUpdate) *Progress {
	v := &Progress{MigrationUpdate: u, Now: 100, Says: a.T("Waits")}
	at := slices.IndexFunc(phases, func(p phase) bool { return p.name == u.Phase })
	for i, p := range phases {
		v.Phases = append(v.Phases, phaseView{Says: p.says.In(a.Lang), Done: i < at, Now: i == at})
	}
	if at >= 0 && u.Waits == "" {
		v.Says = v.Phases[at].Says
	}
	rate, dirty := kit.StateOf[rates](a.Server).note(u, time.Now())
	v.Most = max(1, slices.Max(rate), slices.Max(dirty))
	if u.ExpectedMs > 0 {
		v.Seconds = (u.ExpectedMs + 999) / 1000
		v.Now = 100 - min(mostAhead, 100*float64(v.Seconds)/float64(v.Seconds+int64(len(rate))))
		y := 100 - 100*float64(rate[len(rate)-1])/float64(v.Most)
		v.Ahead = fmt.Sprintf("%.1f,%.1f 100,%.1f", v.Now, y, y)
	}
	v.Curve, v.Dirty = points(rate, v.Most, v.Now), points(dirty, v.Most, v.Now)
	return v
}

// points returns a polyline of the values from the left edge to end. A single value yields a horizontal line.
func points(all []int64, most int64, end float64) string {
	if len(all) == 1 {
		all = []int64{all[0], all[0]}
	}
	var b strings.Builder
	for i, x := range all {
		fmt.Fprintf(&b, "%.1f,%.1f ", end*float64(i)/float64(len(all)-1), 100-100*float64(x)/float64(most))
	}
	return strings.TrimSpace(b.String())
}
