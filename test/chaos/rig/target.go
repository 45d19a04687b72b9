package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// HoldPoint makes access to a restore point's disks stall, as on a slow file server. A process that opens one
// of the disks blocks until release is called, for at most 45 s (fcntl(2), "Leases"). This pauses a restore
// midway. HoldPoint fails if a disk is already open.
func (r *Rig) HoldPoint(id string) (release func(), err error) {
	var held []*os.File
	release = func() {
		for _, f := range held {
			_, _ = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // a child that is being started may share the descriptor
			f.Close()
		}
	}
	disks, err := filepath.Glob(filepath.Join(r.TargetDir, "*", id, "*.qcow2"))
	if err != nil || len(disks) == 0 {
		return nil, errors.Join(fmt.Errorf("the target has no disk of the restore point %s", id), err)
	}
	for _, path := range disks {
		f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err == nil {
			held = append(held, f)
			_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
		}
		if err != nil {
			release()
			return nil, fmt.Errorf("take a lease on %s: %w", path, err)
		}
	}
	return release, nil
}

// FillTarget takes all free space of the backup target until free is called.
func (r *Rig) FillTarget() (free func() error, err error) {
	filler, err := os.OpenFile(r.TargetDir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, err
	}
	// tmpfs rolls back an allocation that does not fit, so retry with smaller sizes.
	for at, size := int64(0), int64(16<<20); size >= 4096; {
		switch err := unix.Fallocate(int(filler.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, unix.ENOSPC):
			size /= 2
		case !errors.Is(err, unix.EINTR):
			return nil, errors.Join(fmt.Errorf("fill the backup target: %w", err), filler.Close())
		}
	}
	return filler.Close, nil
}
