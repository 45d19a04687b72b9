package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"quorate/protection"

	"golang.org/x/sys/unix"
)

// lockFile is in a machine's folder. Whoever removes points holds its lock.
const lockFile = ".lock"

// Remove removes points of a machine, and finishes what an interrupted Remove has left. IDs that do
// not exist are ignored. It returns ErrHeld for those that must be kept, and removes the others. It
// discards unfinished points, so a Write for the machine that is under way fails.
//
// A point is hidden first, and then merged into the points that need it. If those are encrypted or
// held, it stays hidden until a later Remove finds that it can go.
func (s *Store) Remove(ctx context.Context, machine string, ids ...string) error {
	for _, id := range ids {
		if err := protection.CheckID(id); err != nil {
			return err
		}
	}
	if s.o.AppendOnly && len(ids) > 0 {
		return fmt.Errorf("%w: the target %s is append-only", ErrHeld, s.o.Dir)
	}
	_, err := withinMachine(ctx, s, machine, Pace{}, func(j *job, d dir) (none, error) {
		lock, err := d.lock(lockFile, os.O_CREATE)
		if err != nil {
			return none{}, err
		}
		defer lock.Close()
		var refused error
		for _, id := range ids {
			refused = errors.Join(refused, d.hide(j, id))
		}
		folders, err := d.folders()
		if err == nil {
			err = d.sweep(j, folders)
		}
		if err == nil && !s.o.AppendOnly {
			err = d.collect(j)
		}
		return none{}, errors.Join(refused, err)
	})
	if errors.Is(err, ErrNotFound) && !errors.Is(err, ErrHeld) {
		return nil
	}
	return err
}

// lock opens a file for writing, and locks it until it is closed.
func (d dir) lock(name string, flags int) (*os.File, error) {
	f, err := d.OpenFile(name, os.O_RDWR|flags, fileMode)
	if err != nil {
		return nil, err
	}
	if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		err = ErrBusy
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	return f, nil
}

func held(p protection.Point) bool { return time.Now().Before(p.HoldUntil) }

// hide makes a point count as removed, durably.
func (d dir) hide(j *job, id string) error {
	p, err := d.point(id)
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case err != nil && !errors.Is(err, ErrDamaged):
		return err
	case held(p):
		return fmt.Errorf("%w: %s is held until %s", ErrHeld, id, p.HoldUntil.Format(time.RFC3339))
	}
	out, err := d.create(j, path.Join(id, removedFile)) // it is empty, so that a full target has room
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: the target does not let this node change %s: %w", ErrHeld, id, err)
	} else if err != nil {
		return err
	}
	if err := out.finish(nil); err != nil {
		return err
	}
	return d.sync(id)
}

// collect deletes the hidden points, the newest first: so the children of a point are never hidden
// themselves when it is merged into them.
func (d dir) collect(j *job) error {
	all, err := d.entries(j)
	if err != nil {
		return err
	}
	var errs error
	for i := len(all) - 1; i >= 0; i-- {
		if !all[i].removed {
			continue
		}
		free, err := d.release(j, all, all[i])
		if free {
			if err = d.discard(j, all[i].ID); err == nil {
				all = slices.Delete(all, i, i+1)
			}
		}
		errs = errors.Join(errs, err)
		if err := j.step(); err != nil {
			return err
		}
	}
	return errs
}

// release merges a hidden point into those that need it, and tells whether none does any more.
func (d dir) release(j *job, all []entry, p entry) (free bool, err error) {
	var children []*entry
	for i, e := range all {
		needs := slices.ContainsFunc(e.Disks, func(disk protection.PointDisk) bool { return disk.Parent == p.ID })
		switch {
		case e.damage != nil && p.damage == nil && (!e.removed || isParent(all, e.ID)):
			return false, fmt.Errorf("the space of %s stays in use until a point that may need it is repaired or removed: %w", p.ID, e.damage)
		case !needs:
		case e.removed || e.Key != "" || held(e.Point) || p.damage != nil:
			return false, nil
		default:
			children = append(children, &all[i])
		}
	}
	for i, child := range children {
		if err := d.merge(j, p.Point, &child.Point, i == len(children)-1); err != nil {
			return false, fmt.Errorf("cannot merge %s into %s: %w", p.ID, child.ID, err)
		}
	}
	return true, nil
}

func isParent(all []entry, id string) bool {
	return slices.ContainsFunc(all, func(e entry) bool {
		return slices.ContainsFunc(e.Disks, func(disk protection.PointDisk) bool { return disk.Parent == id })
	})
}
