package san

import (
	"errors"
	"maps"
	"slices"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
)

// pathsLast is for how long the paths of a LUN that was closed are still reported: the witness's is
// closed and opened again after every failure.
const pathsLast = 10 * time.Second

// opened is a LUN with several paths that this process has, or had, open.
type opened struct {
	lun     disk.Multipath
	purpose string
	last    []disk.Path
	lastAt  time.Time
}

// follow makes Paths report a LUN's paths.
func (s *San) follow(lun disk.LUN, purpose string) {
	m, several := lun.(disk.Multipath)
	if !several {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.opened, func(_ string, o *opened) bool { return o.gone() })
	s.mu.opened[purpose+" "+lun.Info().ID] = &opened{lun: m, purpose: purpose, last: m.Paths(), lastAt: time.Now()}
}

// gone refreshes the paths, and reports whether the LUN has been closed for longer than pathsLast.
func (o *opened) gone() bool {
	if paths := o.lun.Paths(); len(paths) > 0 {
		o.last, o.lastAt = paths, time.Now()
	}
	return time.Since(o.lastAt) > pathsLast
}

// Paths returns the paths to the LUNs that Open has opened for some purposes, if they have several.
// A nil San has none.
func (s *San) Paths(purposes ...string) (out []disk.Path) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(s.mu.opened)) {
		if o := s.mu.opened[key]; slices.Contains(purposes, o.purpose) && !o.gone() {
			out = append(out, o.last...)
		}
	}
	return out
}

// portalsOf returns the portals at which this node keeps a target.
func (s *San) portalsOf(target string) (portals []string) {
	for _, f := range s.favourites() {
		if iscsi.SameName(f.Target, target) {
			portals = append(portals, f.Portal)
		}
	}
	return portals
}

// notePortals adds the favourites' portals to the book, for files written by an earlier version or an
// administrator.
func (s *San) notePortals() (err error) {
	for _, f := range s.favourites() {
		if portals := s.portalsOf(f.Target); len(portals) > 1 {
			err = errors.Join(err, s.book.Add(f.Target, portals...))
		}
	}
	return err
}

// renewPortals updates the book with the portals that a login has found, and those of other logins.
func (s *San) renewPortals(asked string, targets []Target) (err error) {
	for _, t := range targets {
		if t.Favourite {
			err = errors.Join(err, s.book.Set(t.IQN, slices.Concat(s.portalsOf(t.IQN), iscsi.Alternatives(asked, t.Portals))...))
		}
	}
	return err
}
