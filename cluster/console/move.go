package console

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// phases of a move, in the words of the API (migration.Phase), with those for people.
var phases = []phase{
	{"prepare", "Prepare"}, {"copy", "Copy"}, {"settle", "Settle"}, {"finish", "Pause"}, {"switch", "Switch owner"}, {"announce", "Announce"},
}

type phase struct{ name, says string }

// moveView is a machine on its way to another node.
type moveView struct {
	*apipb.MigrationUpdate
	Phases []phaseView
	Says   string // its phase
	// The points of polylines in a square of 100 by 100: what was sent, what was changed, and what is expected.
	Curve, Dirty, Ahead string
	Now                 float64 // where the forecast begins in that square
	Most                int64   // the rate at its top, in bytes a second
	Seconds             int64   // until the owner is expected to change; 0: not known
}

// Percent is how much of the memory that has to be sent is sent.
func (v *moveView) Percent() int64 { return 100 * v.Bytes / max(1, v.Bytes+v.Remaining) }

type phaseView struct {
	Says      string
	Done, Now bool
}

// rates are what moves sent while somebody looked.
type rates struct {
	mu  sync.Mutex
	all map[uint64]*course
}

type course struct {
	seen        time.Time
	rate, dirty []int64
}

const (
	// maxRates is how many seconds of a move its picture has.
	maxRates = 120
	// forgetRates is after how long without anybody who looks a move is forgotten.
	forgetRates = time.Minute
)

// note adds how a move goes, at most once a second, and returns all that is known.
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
	if now.Sub(c.seen) >= liveInterval*9/10 {
		c.seen = now
		c.rate, c.dirty = append(c.rate, u.Rate), append(c.dirty, u.DirtyRate)
		if len(c.rate) > maxRates {
			c.rate, c.dirty = c.rate[1:], c.dirty[1:]
		}
	}
	return append([]int64(nil), c.rate...), append([]int64(nil), c.dirty...)
}

// runningMoves are those that have not ended.
func runningMoves(a asked) ([]*apipb.MigrationUpdate, error) {
	res, err := a.api.MigrationList(a.ctx, connect.NewRequest(&apipb.MigrationListRequest{}))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(res.Msg.Moves, func(u *apipb.MigrationUpdate) bool { return u.Done || u.Phase == "over" }), nil
}

// moveOf returns how a machine's move goes; nil: it does not move.
func moveOf(a asked, name string) (*moveView, error) {
	all, err := runningMoves(a)
	for _, u := range all {
		if u.Vm == name {
			return moveViewOf(a, u), nil
		}
	}
	return nil, err
}

// mostAhead is the share of a move's picture that its forecast may take, in percent.
const mostAhead = 60

func moveViewOf(a asked, u *apipb.MigrationUpdate) *moveView {
	v := &moveView{MigrationUpdate: u, Now: 100, Says: a.T("Waits")}
	at := slices.IndexFunc(phases, func(p phase) bool { return p.name == u.Phase })
	for i, p := range phases {
		v.Phases = append(v.Phases, phaseView{Says: a.T(p.says), Done: i < at, Now: i == at})
	}
	if at >= 0 && u.Waits == "" {
		v.Says = v.Phases[at].Says
	}
	rate, dirty := a.console.rates.note(u, time.Now())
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

// points makes a line of figures from the left edge to a place. One figure makes a level line.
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
