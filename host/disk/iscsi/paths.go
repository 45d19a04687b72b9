//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// A LUN with several portals has one data session, and one probe-only session per portal. The data session
// has the same ISID at every portal. Within a portal group, its login at a new portal therefore terminates
// its old session (RFC 7143 section 6.3.5), and other nodes can find it for a fence just as for a node with
// one portal. Commands take the same code path as with one portal: the router only tells the session when to
// drop its connection, and where to log in.

// Limits of opening a LUN and of changing its path.
const (
	// discoverLimit is the timeout for a discovery, and for resolving a name.
	discoverLimit = time.Second
	// compareFor is how long to wait for the other paths once the first path responds.
	compareFor = 100 * time.Millisecond
	// namedFor is how long to wait for the URL's portal if only that portal can identify the LUN.
	namedFor = 2 * time.Second
	// idleFor is how long a non-urgent path switch waits for the session to become idle.
	idleFor     = 2 * time.Second
	decideEvery = 50 * time.Millisecond
	// lostAfter is the silence after which a path is reported as lost.
	lostAfter = 2 * time.Second
)

// multipath is a LUN with several portals.
type multipath struct {
	*scsi.Unit
	*router
}

var _ disk.Multipath = multipath{}

// Close ends all sessions.
func (m multipath) Close() error {
	m.cancel()
	defer m.work.Wait()
	return m.Unit.Close()
}

// router probes the paths to one LUN and chooses the one for data.
type router struct {
	o      Options
	name   string
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	// mu is taken after a session's, never before it.
	mu sync.Mutex
	// The fields below are guarded by mu.
	paths   []*health // the first path is the URL's portal
	seen    map[*health]unitSeen
	reached map[string]bool // as in the Book
	unit    unitSeen        // the LUN's identity; zero until the LUN is open
	data    *session        // the data session; nil until the LUN is open
	used    *health
	planned bool // the router requested the data session's next login
	moved   time.Time
}

// unitSeen is the unit that a path leads to.
type unitSeen struct {
	id, serial string
	address    scsi.Address
}

func (u unitSeen) String() string { return u.id + "/" + u.serial }

// openPaths is Open for a node with a Book.
func openPaths(ctx context.Context, o Options) (disk.LUN, error) {
	known := o.Portals.read(o.Target)
	if portals := distinct(o, known); len(portals) > 1 {
		return openSeveral(ctx, o, portals, known)
	}
	if !o.Portals.due(o.Target, o.Portal) {
		return openOne(ctx, o)
	}
	named := make(chan []string, 1)
	go func() { named <- alternativesAt(ctx, o, o.Portal) }()
	lun, err := openOne(ctx, o)
	for _, portal := range <-named {
		known.add(portal, false)
	}
	portals := distinct(o, known)
	if len(portals) == 1 {
		if err == nil { // record the discovery only now, so that concurrently opened LUNs all get their paths
			o.Portals.discovered(o.Target, o.Portal, time.Now())
		}
		return lun, err
	}
	if err == nil {
		_ = lun.Close()
	}
	if err := o.Portals.Add(o.Target, portals...); err != nil {
		o.Log.Warn("failed to save the portals of a target", zap.Error(err))
	}
	return openSeveral(ctx, o, portals, known)
}

// alternativesAt asks a portal for the target's portals.
func alternativesAt(ctx context.Context, o Options, portal string) []string {
	ctx, cancel := context.WithTimeout(ctx, discoverLimit)
	defer cancel()
	targets, _ := Discover(ctx, portal, o) // a target may refuse discovery
	var named []string
	for _, t := range targets {
		if SameName(t.IQN, o.Target) {
			named = append(named, t.Portals...)
		}
	}
	return Alternatives(portal, named)
}

// distinct returns the addresses of a LUN's paths, beginning with the URL's portal, and with one for each address that
// their portals resolve to.
func distinct(o Options, known entry) []string {
	all := slices.Concat(slices.Sorted(maps.Keys(known.Portals)), slices.Sorted(maps.Keys(known.Aliases[o.LUN])))
	all = slices.DeleteFunc(all, func(p string) bool { return p == o.Portal })
	if len(all) == 0 {
		return []string{o.Portal}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Insert(all, 0, o.Portal), func(address string) bool {
		portal := portalOf(address)
		if resolved, err := resolve(portal, discoverLimit); err == nil {
			portal = resolved
		}
		twice := seen[portal]
		seen[portal] = true
		return twice
	})
}

func openSeveral(ctx context.Context, o Options, portals []string, known entry) (disk.LUN, error) {
	r := &router{o: o, name: URL(o.Portal, o.Target, o.LUN), seen: map[*health]unitSeen{}, reached: known.reached(o.LUN)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.add(portals)
	u, err := r.open(ctx, known.Units[o.LUN])
	if err != nil {
		r.cancel()
		r.work.Wait()
		return nil, fmt.Errorf("open %s: %w", r.name, err)
	}
	r.work.Go(r.steer)
	r.work.Go(r.refresh)
	return multipath{u, r}, nil
}

// add begins to probe the portals that are new.
func (r *router) add(portals []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, portal := range portals {
		if len(r.paths) <= maxPortals && !slices.ContainsFunc(r.paths, func(h *health) bool { return h.portal == portal }) {
			h := &health{portal: portal}
			r.paths = append(r.paths, h)
			r.work.Go(func() { r.watch(h) })
		}
	}
}

// open creates the data session. remembered is the LUN's previously recorded identity, if any.
func (r *router) open(ctx context.Context, remembered string) (*scsi.Unit, error) {
	var first time.Time // when a path first became usable
	for began := time.Now(); ; {
		if done, err := r.selectFirstPath(time.Now(), began, &first, remembered); err != nil {
			return nil, err
		} else if done {
			break
		}
		if !sleep(ctx, 2*time.Millisecond) {
			return nil, fmt.Errorf("no portal responds: %w: %w", ctx.Err(), disk.ErrPathLost)
		}
	}
	o := r.o
	o.route = r
	s, err := newSession(ctx, o)
	if err != nil {
		return nil, err
	}
	u, err := scsi.NewUnit(ctx, path{s, r.unit.address}, r.name)
	if err == nil && u.Info().ID != r.unit.id {
		err = fmt.Errorf("the LUN was replaced while it was opened: %w", disk.ErrPathLost)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.data = s
	return u, nil
}

// selectFirstPath selects the LUN and the first path, once enough probe results are in. The URL's portal
// determines which LUN is meant. If that portal is down, any path to the remembered LUN will do.
func (r *router) selectFirstPath(now, began time.Time, first *time.Time, remembered string) (done bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	named := r.paths[0]
	open := slices.ContainsFunc(r.paths, func(h *health) bool { return h.fault == nil && !h.works() })
	model := named
	if !named.works() {
		model = best(r.paths, now, func(h *health) bool {
			return r.seen[h].String() == remembered || remembered == "" && (named.fault != nil || now.Sub(began) >= namedFor)
		})
	}
	var to *health
	if model != nil {
		to = best(r.paths, now, func(h *health) bool { return r.leads(h, r.seen[model]) })
	}
	if to == nil && open {
		return false, nil
	}
	if to == nil {
		return false, r.faults()
	}
	if first.IsZero() {
		*first = now
	}
	// Do not wait for a portal that was never reached, unless there is no history at all.
	awaited := func(h *health) bool { return h.fault == nil && !h.works() && (r.reached[h.portal] || remembered == "") }
	if now.Sub(*first) < compareFor && slices.ContainsFunc(r.paths, awaited) {
		return false, nil
	}
	r.unit = r.seen[model]
	r.used = to
	r.planned = true
	for _, h := range r.paths {
		if h.works() && !r.leads(h, r.unit) {
			h.fail(r.foreign(h))
		}
	}
	return true, nil
}

// leads reports whether a path is known to lead to a unit. A unit without an identity is recognized only at
// the URL's portal. The caller holds mu.
func (r *router) leads(h *health, u unitSeen) bool {
	return r.seen[h].String() == u.String() && (u.id != "" || u.serial != "" || h == r.paths[0])
}

func (r *router) foreign(h *health) error {
	return fmt.Errorf("the path leads to the LUN %q, not to %q: %w", r.seen[h], r.unit, disk.ErrNotReady)
}

// faults explains why no path is usable. The unit is reported as missing only if every previously working
// path says so, because an unresponsive path may still lead to it. The caller holds mu.
func (r *router) faults() error {
	missing := !slices.ContainsFunc(r.paths, func(h *health) bool { return r.reached[h.portal] && !errors.Is(h.fault, disk.ErrNoUnit) })
	var errs []error
	for _, h := range r.paths {
		err := h.fault
		switch {
		case err == nil:
			err = fmt.Errorf("the LUN there is %q, in the access state %q: %w", r.seen[h], h.access, disk.ErrNotReady)
		case errors.Is(err, disk.ErrNoUnit) && !missing:
			err = fmt.Errorf("it has no such LUN: %w", disk.ErrNotReady)
		}
		errs = append(errs, fmt.Errorf("%s: %w", h.portal, err))
	}
	return errors.Join(errs...)
}

// next returns the path for the data session's next login. If the router has not requested that login, the
// last session or login has failed.
func (r *router) next() destination {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if !r.planned {
		r.used.dropped = now
		if to := best(r.paths, now, anyPath); to != nil && to != r.used {
			r.use(move{to: to, why: "its session was lost"}, now)
		}
	}
	r.planned = false
	return r.destination(r.used)
}

// destination returns where a path leads. The caller holds mu.
func (r *router) destination(h *health) destination {
	o := r.o.at(h.portal)
	return destination{h.portal, o.Portal, o.Target, o.LUN, r.seen[h].address}
}

// wants reports whether a login in progress is still on the selected path.
func (r *router) wants(address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.used.portal == address
}

// use records a path switch. The caller holds mu.
func (r *router) use(m move, now time.Time) {
	r.o.Log.Info("switching to another path to the LUN", zap.String("lun", r.name), zap.String("from", r.used.portal),
		zap.String("to", m.to.portal), zap.String("reason", m.why))
	r.used = m.to
	r.planned = true
	r.moved = now
}

// steer switches the data session to another path when necessary.
func (r *router) steer() {
	var answers uint64
	var heard, waits time.Time // waits is when a pending switch began waiting for the session to become idle
	for sleep(r.ctx, decideEvery) {
		now := time.Now()
		count, idle := r.data.progress()
		if count != answers {
			answers, heard = count, now
		}
		r.mu.Lock()
		m := choose(r.used, r.paths, now, heard, r.moved)
		if m.to == nil || waits.IsZero() {
			waits = now
		}
		due := m.to != nil && (m.urgent || idle || now.Sub(waits) >= idleFor)
		if due {
			r.use(m, now)
		}
		r.mu.Unlock()
		if due {
			r.data.leave(m.why)
		}
	}
}

// refreshEvery is how often the router synchronizes with the Book.
const refreshEvery = 5 * time.Second

// refresh picks up new portals, and records the portals that were reached.
func (r *router) refresh() {
	for told := false; ; {
		working := r.working()
		var named []string
		for _, to := range working {
			if !isAlias(to.address) && r.o.Portals.due(r.o.Target, to.portal) {
				named = append(named, alternativesAt(r.ctx, r.o, to.portal)...)
				r.o.Portals.discovered(r.o.Target, to.portal, time.Now())
			}
		}
		known, err := r.o.Portals.change(r.o.Target, func(e entry) {
			for _, to := range working {
				if isAlias(to.address) {
					e.addAlias(r.o.LUN, to.address, true)
				} else {
					e.add(to.portal, true)
				}
			}
			for _, portal := range named {
				e.add(portal, false)
			}
			e.Units[r.o.LUN] = r.unit.String()
		})
		if err != nil && !told {
			told = true
			r.o.Log.Warn("failed to save the portals of a target", zap.Error(err))
		}
		r.mu.Lock()
		r.reached = known.reached(r.o.LUN)
		r.mu.Unlock()
		r.add(distinct(r.o, known))
		if !sleep(r.ctx, refreshEvery) {
			return
		}
	}
}

// working returns the paths that respond and lead to the LUN.
func (r *router) working() (paths []destination) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.paths {
		if h.works() && !h.silent(time.Now(), silentFor) {
			paths = append(paths, r.destination(h))
		}
	}
	return paths
}

// ActiveURL returns the LUN's URL on the path that carries its commands.
func (r *router) ActiveURL() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	to := r.destination(r.used)
	return URL(to.portal, to.target, to.lun)
}

// Reachable implements disk.Multipath.
func (r *router) Reachable() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return best(r.paths, time.Now(), anyPath) != nil
}

// Paths implements disk.Multipath.
func (r *router) Paths() (out []disk.Path) {
	if r.ctx.Err() != nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, h := range r.paths {
		p := disk.Path{LUN: r.unit.id, Portal: portalOf(h.portal), State: disk.PathLost}
		switch {
		case h.fault != nil:
			p.Reason = reason(h.fault)
		case h.silent(now, lostAfter) && overtaken(h, r.paths, now):
			p.Reason = reason(errSilent)
		case !h.works():
			p.State = disk.PathConnecting
		default:
			p.State = disk.PathReady
			p.Access = string(h.access)
			p.Latency = h.latency()
		}
		if p.State == disk.PathLost && !r.reached[h.portal] {
			p.State = disk.PathUnreached
		}
		if p.State == disk.PathReady && h == r.used {
			p.State = disk.PathActive
		}
		out = append(out, p)
	}
	return out
}

// reason formats a path's error for operators, without the redundant ErrPathLost suffix.
func reason(fault error) string {
	return strings.TrimSuffix(fault.Error(), ": "+disk.ErrPathLost.Error())
}

// sleep returns false if the context has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
