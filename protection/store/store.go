// Package store keeps the points of machines in a directory (docs/backup-format.md): it writes,
// lists, verifies, restores and removes them. The images are plain qcow2, so qemu-img alone can
// restore them.
//
// clusterd calls it, on any number of nodes at once. It knows a machine only as a protection.Source,
// and decides nothing about when points are made or removed.
//
// Traps: a directory on a share can hang for ever. So each call works in a goroutine of its own, and
// returns without it if its context ends. That goroutine may still finish the step that it was in:
// a point may appear, whole, after Write has failed.
package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"quorate/protection"

	"golang.org/x/sys/unix"
)

// Errors that callers tell apart.
var (
	// ErrNoStore means that Init was not called for the directory, or that its share is not mounted.
	ErrNoStore = errors.New("the directory is not a backup target")
	// ErrNotFound means that a point was never written, or was removed.
	ErrNotFound = errors.New("there is no such point")
	// ErrExists means that a point with that ID was written before.
	ErrExists = errors.New("the point exists already")
	// ErrDamaged means that a file is missing, or differs from what was written.
	ErrDamaged = errors.New("the point is damaged")
	// ErrHeld means that a point is held for a time, or that the target is append-only.
	ErrHeld = errors.New("the point must be kept")
	// ErrNeedsKey means that no private key was given, or the wrong one.
	ErrNeedsKey = errors.New("the point is encrypted, and needs its private key")
	// ErrStalled means that a call made no progress for Options.Stall.
	ErrStalled = errors.New("the backup target does not answer")
	// ErrBusy means that another Remove for the machine is under way.
	ErrBusy = errors.New("another node is removing points of the machine")
	// ErrSuperseded means that a later Write or Remove for the machine has discarded a Write.
	ErrSuperseded = errors.New("another job for the machine has discarded the unfinished point")
)

// format is the version of docs/backup-format.md.
const format = 1

// markerFile tells a target from the empty folder on which its share should be mounted.
const markerFile = "quorate-backups.json"

type marker struct {
	Format int `json:"format"`
}

// Options of a Store.
type Options struct {
	// Dir is the target's directory.
	Dir string
	// AppendOnly refuses to remove points.
	AppendOnly bool
	// Stall is how long a call may make no progress until it fails with ErrStalled; 0: two minutes.
	Stall time.Duration
}

// Store is a backup target. Several goroutines may use it at once.
type Store struct {
	o Options
	// abandoned counts the goroutines whose calls have returned without them.
	abandoned atomic.Int64
	// onStep is called between any two changes of the directory, by tests.
	onStep func()
}

// New does no I/O.
func New(o Options) *Store {
	if o.Stall <= 0 {
		o.Stall = 2 * time.Minute
	}
	return &Store{o: o}
}

// Pace limits and reports the speed of a call.
type Pace struct {
	// Rate is the most that is read in a second, in bytes; 0: no limit.
	Rate int64
	// Progress is called often, and never after the call has returned. It may be nil.
	Progress func(protection.Progress)
}

// Init makes an existing directory a target, unless it is one.
func (s *Store) Init(ctx context.Context) error {
	_, err := watch(ctx, s, Pace{}, func(j *job) (none, error) {
		d, err := s.open()
		if err == nil {
			return none{}, d.Close()
		}
		if !errors.Is(err, ErrNoStore) {
			return none{}, err
		}
		root, err := os.OpenRoot(s.o.Dir)
		if err != nil {
			return none{}, fmt.Errorf("the directory of a backup target must exist: %w", err)
		}
		defer root.Close()
		return none{}, dir{root}.replaceJSON(j, markerFile, marker{format})
	}, nil)
	return err
}

// open opens the target. No link in it leads outside.
func (s *Store) open() (dir, error) {
	root, err := os.OpenRoot(s.o.Dir)
	if err == nil {
		if err = (dir{root}).checkMarker(); err == nil {
			return dir{root}, nil
		}
		_ = root.Close()
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s has no file %s; check that its share is mounted", ErrNoStore, s.o.Dir, markerFile)
	}
	return dir{}, err
}

func (d dir) checkMarker() error {
	text, err := d.read(markerFile, maxIndex)
	if err != nil {
		return err
	}
	var m marker
	if err := json.Unmarshal(text, &m); err != nil || m.Format != format {
		return fmt.Errorf("%s/%s does not name format %d: it is damaged, or a later version of Quorate wrote it", d.Name(), markerFile, format)
	}
	return nil
}

// Space returns the free and the total space of the target, in bytes.
func (s *Store) Space(ctx context.Context) (free, total int64, err error) {
	st, err := within(ctx, s, Pace{}, func(_ *job, d dir) (st unix.Statfs_t, err error) {
		err = unix.Statfs(d.Name(), &st)
		return st, err
	})
	return int64(st.Bavail) * st.Frsize, int64(st.Blocks) * st.Frsize, err
}
