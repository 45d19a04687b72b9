//go:build cgo

package iscsi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// Open logs in and returns the LUN when it is ready. A lost session is restored. Commands in
// progress then return disk.ErrPathLost; commands that waited for the session return
// *disk.AttentionError and were not executed. The LUN implements disk.Sessioned.
func Open(ctx context.Context, o Options) (disk.LUN, error) {
	if err := o.check(true); err != nil {
		return nil, err
	}
	if o.Portals != nil {
		return openPaths(ctx, o)
	}
	return openOne(ctx, o)
}

// openOne opens a LUN at one portal.
func openOne(ctx context.Context, o Options) (disk.LUN, error) {
	name := URL(o.Portal, o.Target, o.LUN)
	s, err := newSession(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	p, err := unit(ctx, s, o.LUN)
	var u *scsi.Unit
	if err == nil {
		u, err = scsi.NewUnit(ctx, p, name)
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("open %s: %w", name, err)
	}
	return u, nil
}

// unit finds the unit with the given LUN number. If the target rejects the standard address, it may list the
// unit under another addressing method.
func unit(ctx context.Context, s *session, number int) (path, error) {
	p := path{s, scsi.AddressOf(number)}
	err := scsi.Ready(ctx, p)
	if !errors.Is(err, disk.ErrNoUnit) {
		return p, err
	}
	units, lerr := scsi.Addresses(ctx, path{s, 0})
	if lerr != nil {
		return p, errors.Join(err, lerr)
	}
	for _, a := range units {
		if n, _ := a.Number(); n == number && a != p.unit {
			return path{s, a}, nil
		}
	}
	return p, err
}

// Discover asks a portal for its targets (SendTargets). It requires InitiatorName, and also uses CHAP,
// Timeout and Log.
func Discover(ctx context.Context, portal string, o Options) ([]Target, error) {
	o.URL = ""
	o.Portal = portal
	o.Target = ""
	o.Purpose += unique()
	if err := o.check(false); err != nil {
		return nil, err
	}
	t, err := discover(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("discover the targets of %s: %w", o.Portal, err)
	}
	return t, nil
}

// List describes the disks among a target's units, ordered by LUN number, using REPORT LUNS and each unit's
// INQUIRY and capacity. Options.LUN is ignored. A unit that cannot be identified is omitted and named in the
// error; the other units are still returned.
func List(ctx context.Context, o Options) ([]disk.Info, error) {
	if o.URL == "" {
		o.LUN = 0
	}
	o.Purpose += unique()
	if err := o.check(true); err != nil {
		return nil, err
	}
	s, err := newSession(ctx, o)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	// A target lists its units even if it has no ready LUN 0.
	if err := scsi.Ready(ctx, path{s, 0}); errors.Is(err, disk.ErrPathLost) && !errors.Is(err, disk.ErrNotReady) || ctx.Err() != nil {
		return nil, err
	}
	units, err := scsi.Addresses(ctx, path{s, 0})
	if err != nil {
		return nil, fmt.Errorf("list the units of %s: %w", o.Target, err)
	}
	slices.SortFunc(units, func(a, b scsi.Address) int {
		n, _ := a.Number()
		m, _ := b.Number()
		return n - m
	})
	var found []disk.Info
	var faults []error
	for _, a := range units {
		p := path{s, a}
		number, _ := a.Number()
		name := URL(o.Portal, o.Target, number)
		err := scsi.Ready(ctx, p)
		var info disk.Info
		if err == nil {
			info, _, err = scsi.Identify(ctx, p, name)
		}
		switch {
		case errors.Is(err, disk.ErrUnsupported): // a controller, a tape, odd blocks
		case err != nil:
			faults = append(faults, fmt.Errorf("identify %s: %w", name, err))
		default:
			found = append(found, info)
		}
	}
	return found, errors.Join(faults...)
}

// CheckLogin logs in to a target and out again. It sends no command, and ends no other session.
func CheckLogin(ctx context.Context, o Options) error {
	o.Purpose += unique()
	if err := o.check(true); err != nil {
		return err
	}
	s, err := newSession(ctx, o)
	if err != nil {
		return err
	}
	return s.Close()
}

var calls atomic.Uint64

// unique returns a purpose for a one-off session, so that concurrent sessions do not terminate each other.
func unique() string { return fmt.Sprintf("/once/%d/%d", os.Getpid(), calls.Add(1)) }

func (o *Options) check(needTarget bool) error {
	if err := o.EnsureDefaults(); err != nil {
		return err
	}
	err := o.Validate()
	if needTarget && o.Target == "" {
		err = errors.Join(err, errors.New("no target is named"))
	}
	if err != nil {
		return fmt.Errorf("options of the iSCSI initiator: %w", err)
	}
	return nil
}
