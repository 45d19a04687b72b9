// Package open opens a LUN by its name: iscsi://host:port/target/lun through the userspace initiator,
// /dev/... through the kernel, and file:///path as a fake for tests.
//
// It is called wherever a LUN's name comes from the database or an operator, and is the only place that knows
// every kind of disk.
//
// Caveats: a file has no reservations, so a file:// disk is unprotected and must be used by only one process.
package open

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/file"
	"quorate/host/disk/iscsi"
)

// Options apply to all kinds of disk; each kind uses the fields that it needs.
type Options struct {
	// InitiatorName, Purpose and CHAP are for iscsi://.
	InitiatorName, Purpose string
	CHAP                   iscsi.CHAP
	// Portals has the other portals of targets, for iscsi://. Nil uses only that of the name.
	Portals *iscsi.Book
	// Timeout is how long a command may be outstanding before the path is considered lost. Zero selects the
	// default for the kind of disk.
	Timeout time.Duration
	// FileSize is the size in bytes with which a missing file:// disk is created.
	FileSize int64
	Log      *zap.Logger
}

// Open opens the LUN of that name. A name of a kind that is not known is an
// error that lists the kinds.
func Open(ctx context.Context, name string, o Options) (disk.LUN, error) {
	switch {
	case strings.HasPrefix(name, "iscsi://"):
		return iscsi.Open(ctx, iscsi.Options{
			URL: name, InitiatorName: o.InitiatorName, Purpose: o.Purpose, CHAP: o.CHAP, Timeout: o.Timeout, Log: o.Log, Portals: o.Portals,
		})
	case strings.HasPrefix(name, "/dev/"):
		return device(ctx, name, o)
	case strings.HasPrefix(name, "file:///"):
		d, err := file.Open(strings.TrimPrefix(name, "file://"), o.FileSize)
		if err != nil {
			return nil, err
		}
		return unreserved{d}, nil
	}
	return nil, fmt.Errorf("open disk %q: its name must begin with iscsi://, /dev/ or file:///", name)
}

// unreserved is a device that has no reservations.
type unreserved struct{ disk.Device }

func (u unreserved) none() error {
	return fmt.Errorf("%s is a file and has no reservations: %w", u.Info().URL, disk.ErrUnsupported)
}

func (u unreserved) Reservations(context.Context) (disk.Reservations, error) {
	return disk.Reservations{}, u.none()
}
func (u unreserved) Reserve(context.Context, disk.ReserveOut) error { return u.none() }
func (u unreserved) ResetUnit(context.Context) error                { return u.none() }
func (u unreserved) Capabilities(context.Context) (disk.Capabilities, error) {
	return disk.Capabilities{WriteCache: true}, nil
}
