// Package store keeps the restore points of VMs in a directory (docs/reference/backup-format.md): it writes, lists,
// verifies, restores and removes them. The images are plain qcow2, so qemu-img alone can restore them.
//
// clusterd calls it, on any number of nodes at once. It sees a VM only as a protection.Source, and does not
// decide when restore points are created or removed.
//
// Caveats: a directory on a share can hang forever. So each call runs in its own goroutine, which it abandons
// if its context ends. That goroutine may still finish its current step: a complete restore point may appear
// after Write has failed.
package store

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"quorate/protection"

	"golang.org/x/sys/unix"
)

// Errors that callers can distinguish.
var (
	// ErrNoStore means that Init was not called for the directory, or that its share is not mounted.
	ErrNoStore = errors.New("the directory is not a backup target")
	// ErrNotFound means that a restore point was never written, or was removed.
	ErrNotFound = errors.New("there is no such restore point")
	// ErrExists means that a restore point with that ID already exists.
	ErrExists = errors.New("the restore point exists already")
	// ErrDamaged means that a file is missing, or has changed since it was written.
	ErrDamaged = errors.New("the restore point is damaged")
	// ErrHeld means that a point is held for a time, or that the target is append-only.
	ErrHeld = errors.New("the restore point must be kept")
	// ErrNeedsKey means that no private key was given, or the wrong one.
	ErrNeedsKey = errors.New("the restore point is encrypted, and needs its private key")
	// ErrStalled means that a call made no progress for Options.Stall.
	ErrStalled = errors.New("the backup target does not answer")
	// ErrBusy means that another Remove for the VM is in progress.
	ErrBusy = errors.New("another node is removing restore points of the VM")
	// ErrInUse means that a point was not removed because a restore, verification or export reads it.
	ErrInUse = errors.New("the restore point is being read")
	// ErrOtherMachine means that a snapshot or an existing point is not of the VM with Request.UUID.
	ErrOtherMachine = errors.New("it is another VM with the same name")
	// ErrSuperseded means that a later Write or Remove for the VM has discarded a Write.
	ErrSuperseded = errors.New("another job for the VM has discarded the unfinished restore point")
)

// format is the version of docs/reference/backup-format.md.
const format = 1

// Options of a Store.
type Options struct {
	// Dir is the target's directory.
	Dir string
	// ID is the target ID that Identify returned. A directory with another ID is rejected. If ID is empty,
	// any target is accepted.
	ID string
	// AppendOnly makes the store refuse to remove restore points.
	AppendOnly bool
	// Stall is how long a call may make no progress until it fails with ErrStalled; 0: two minutes.
	Stall time.Duration
}

// Store is a backup target. Several goroutines may use it at once.
type Store struct {
	o Options
	// abandoned counts the goroutines whose calls have returned without them.
	abandoned atomic.Int64
	// onStep is a test hook that is called between any two changes of the directory.
	onStep func()
	// noHoles is set by tests: the target behaves like a file system without holes.
	noHoles bool
}

// New returns a Store. It does no I/O.
func New(o Options) *Store {
	if o.Stall <= 0 {
		o.Stall = 2 * time.Minute
	}
	return &Store{o: o}
}

// Pace limits and reports the speed of a call.
type Pace struct {
	// Rate is the read limit in bytes per second; 0 means no limit.
	Rate int64
	// Progress is called often, and never after the call has returned. It may be nil.
	Progress func(protection.Progress)
}

// Space returns the free and the total space of the target, in bytes.
func (s *Store) Space(ctx context.Context) (free, total int64, err error) {
	st, err := runInTarget(ctx, s, Pace{}, func(_ *job, d dir) (st unix.Statfs_t, err error) {
		err = unix.Statfs(d.Name(), &st)
		return st, err
	})
	return int64(st.Bavail) * st.Frsize, int64(st.Blocks) * st.Frsize, err
}

// IsFull reports whether an error means that the target has no free space, or that a quota is used up.
func IsFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }
