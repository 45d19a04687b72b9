// Package capture takes snapshots of the disks of machines.
package capture

import (
	"context"
	"errors"
	"os"

	"quorate/internal/qmp"
	"quorate/protection"
)

var errNotYet = errors.New("capture: not written yet")

// Machine is a running machine. resources/vm's Machine implements it.
type Machine interface {
	// Monitor is a connection to its QEMU, which belongs to the machine.
	Monitor(ctx context.Context) (*qmp.Monitor, error)
	// Folder is its folder on its volume.
	Folder() string
	// AgentPath is the socket of its guest agent; empty: it has none.
	AgentPath() string
}

// Disk is a disk of a running machine.
type Disk struct {
	// Name is its path in the machine's settings.
	Name string
	// Number is the number in the names of its block nodes.
	Number int
}

// Options of a snapshot of a running machine.
type Options struct {
	// Series names who stores the points, such as a backup target. Each has its own bitmaps.
	Series string
	Disks  []Disk
	// Files reads the small files. It is called while the guest is frozen, and may be nil.
	Files func(ctx context.Context) (map[string][]byte, error)
	// NoFreeze leaves the guest's agent alone.
	NoFreeze bool
}

// Running is the source of snapshots of a running machine.
func Running(m Machine, o Options) protection.Source {
	return func(context.Context, protection.Base) (protection.Snapshot, error) { return nil, errNotYet }
}

// Clean removes whatever an interrupted snapshot left.
func Clean(ctx context.Context, m Machine) error { return errNotYet }

// CleanFolder removes what an interrupted snapshot left in the folder of a machine that is off.
func CleanFolder(ctx context.Context, folder string) error { return errNotYet }

// Forget removes the bitmaps of a series.
func Forget(ctx context.Context, m Machine, series string) error { return errNotYet }

// Layer is an image that is open for reading.
type Layer struct {
	File *os.File
	// Format is raw or qcow2.
	Format string
}

// OffDisk is a disk of a machine that is off.
type OffDisk struct {
	// Name is its path in the machine's settings.
	Name string
	// Layers are its images, the lowest first.
	Layers []Layer
}

// Off is the source of snapshots of a machine that is off. The caller closes the files afterwards.
func Off(disks []OffDisk, files map[string][]byte) protection.Source {
	return func(context.Context, protection.Base) (protection.Snapshot, error) { return nil, errNotYet }
}
