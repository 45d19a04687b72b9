// Package store keeps the points of machines in a directory (docs/backup-format.md).
package store

import (
	"context"
	"errors"
	"time"

	"quorate/protection"
)

// Errors that callers tell apart.
var (
	ErrNoStore  = errors.New("the directory is not a backup target")
	ErrNotFound = errors.New("there is no such point")
	ErrExists   = errors.New("the point exists already")
	ErrDamaged  = errors.New("the point is damaged")
	ErrHeld     = errors.New("the point must be kept")
	ErrNeedsKey = errors.New("the point is encrypted, and needs its private key")
	ErrStalled  = errors.New("the backup target does not answer")
	ErrBusy     = errors.New("another node is removing points of the machine")
	errNotYet   = errors.New("store: not written yet")
)

// Options of a Store.
type Options struct {
	// Dir is the target's directory.
	Dir string
	// AppendOnly refuses to remove points.
	AppendOnly bool
	// Stall is how long a call may make no progress until it fails with ErrStalled; 0: two minutes.
	Stall time.Duration
}

// Store is a backup target.
type Store struct{ o Options }

// New does no I/O.
func New(o Options) *Store { return &Store{o} }

// Init makes an existing directory a target, unless it is one.
func (s *Store) Init(ctx context.Context) error { return errNotYet }

// Space returns the free and the total space of the target, in bytes.
func (s *Store) Space(ctx context.Context) (free, total int64, err error) { return 0, 0, errNotYet }

// Machines returns the names of the machines that have points.
func (s *Store) Machines(ctx context.Context) ([]string, error) { return nil, errNotYet }

// List returns the points of a machine, the oldest first.
func (s *Store) List(ctx context.Context, machine string) ([]protection.Point, error) {
	return nil, errNotYet
}

// Point returns one point.
func (s *Store) Point(ctx context.Context, machine, id string) (protection.Point, error) {
	return protection.Point{}, errNotYet
}

// Pace limits and reports the speed of a call.
type Pace struct {
	// Rate is the most that is read in a second, in bytes; 0: no limit.
	Rate int64
	// Progress is called often, and never after the call has returned. It may be nil.
	Progress func(protection.Progress)
}

// Request describes a new point.
type Request struct {
	Machine, ID string
	Full        bool
	Labels      map[string]string
	HoldUntil   time.Time
	Recipients  []string
	Pace
}

// Write stores a point.
func (s *Store) Write(ctx context.Context, r Request, source protection.Source) (protection.Point, error) {
	return protection.Point{}, errNotYet
}

// Reading names a point that is read.
type Reading struct {
	Machine, ID string
	// Identities is the text of a file with private keys of age, for an encrypted point.
	Identities string
	Pace
}

// Files returns the small files of a point.
func (s *Store) Files(ctx context.Context, r Reading) (map[string][]byte, error) {
	return nil, errNotYet
}

// Restore writes disks of a point to new raw files: paths has a path for a disk's name.
func (s *Store) Restore(ctx context.Context, r Reading, paths map[string]string) error {
	return errNotYet
}

// Verify reads all that a point needs.
func (s *Store) Verify(ctx context.Context, r Reading) error { return errNotYet }

// Remove removes points.
func (s *Store) Remove(ctx context.Context, machine string, ids ...string) error { return errNotYet }

// Opened is a point whose disks can be read.
type Opened struct {
	Point  protection.Point
	Images []protection.Image
}

// Open opens a point, with what changed since other points.
func (s *Store) Open(ctx context.Context, r Reading, since ...string) (*Opened, error) {
	return nil, errNotYet
}

// Close closes the files.
func (o *Opened) Close() error { return errNotYet }

// CheckRecipients returns an error unless all are public keys of age.
func CheckRecipients(recipients []string) error { return errNotYet }

// Overlay creates an empty qcow2 image over a raw file.
func Overlay(path, backing string, size int64) error { return errNotYet }
