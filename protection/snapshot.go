package protection

import (
	"context"
	"io"
	"time"
)

// BlockSize is the unit in which disks are compared and stored, in bytes.
const BlockSize = 64 << 10

// MaxDiskSize is the size of the largest disk, in bytes.
const MaxDiskSize = 64 << 40

// Extent is a part of a disk, in bytes.
type Extent struct{ Offset, Length int64 }

// End is the offset after the extent.
func (e Extent) End() int64 { return e.Offset + e.Length }

// AppendExtent adds an extent to a list in ascending order, and joins it with the last one if they
// touch or overlap.
func AppendExtent(list []Extent, e Extent) []Extent {
	if n := len(list); n > 0 && e.Offset <= list[n-1].End() {
		list[n-1].Length = max(list[n-1].End(), e.End()) - list[n-1].Offset
		return list
	}
	return append(list, e)
}

// Base is the restore point on which an incremental backup is based. It is empty for a full backup.
type Base struct {
	// Mark is the Mark of the restore point.
	Mark string
	// Sizes lists the disks that may be backed up incrementally, by name, with their sizes in bytes. A disk
	// that is missing here, or whose size has changed, must be offered in full.
	Sizes map[string]int64
}

// Source takes a snapshot of a VM. The store calls it once it is ready to write.
type Source func(ctx context.Context, base Base) (Snapshot, error)

// Moment describes a snapshot.
type Moment struct {
	Time        time.Time
	Consistency Consistency
	// Warning says why a running guest with an agent was not frozen.
	Warning string
	// Mark is the unique name of the change tracking that starts at this snapshot, or empty if there is none.
	Mark string
	// Files holds the VM's small files, such as its settings, by name.
	Files map[string][]byte
}

// Snapshot holds all disks of a VM as of one moment.
type Snapshot interface {
	Moment() Moment
	Disks() []Disk
	// Close releases the snapshot, even while it is being read. stored is true if it became a restore point.
	Close(ctx context.Context, stored bool) error
}

// Disk is a disk of a snapshot. One goroutine uses it: first Extents, then Read in ascending order.
type Disk interface {
	// Name identifies the disk across restore points. It is the path in the VM's settings.
	Name() string
	// Size is in bytes.
	Size() int64
	// Extents returns the ranges to read, in ascending order. If changed is true, the rest equals the Base;
	// otherwise the rest is zero.
	Extents(ctx context.Context) (list []Extent, changed bool, err error)
	// Read fills b from an offset that is a multiple of BlockSize. Data before that offset will not be read
	// again.
	Read(ctx context.Context, b []byte, offset int64) error
}

// Image is a disk of a stored restore point. It is safe for concurrent use.
type Image struct {
	// Name is the base name of its files in the store, such as disk0. Disk is its name in the VM.
	Name, Disk string
	// Size is in bytes.
	Size int64
	// Content fails for a block that does not match its checksum.
	Content io.ReaderAt
	// Data lists the non-zero extents in ascending order.
	Data []Extent
	// Changed lists the extents that differ from an earlier restore point, by that restore point's ID.
	Changed map[string][]Extent
}

// Progress is a job's progress, in bytes.
type Progress struct {
	// Done is the number of bytes read so far, out of Total.
	Done, Total int64
	// Written is the number of bytes written to the store or to restored disks.
	Written int64
}
