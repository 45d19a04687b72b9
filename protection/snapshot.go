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
	// Mark is the point's Mark.
	Mark string
	// Sizes has the disks for which the changes since then are enough, by name, with their sizes in
	// bytes. A disk that is missing here, or has another size by now, must be offered whole.
	Sizes map[string]int64
}

// Source takes a snapshot of a machine. The store calls it once it is ready to write.
type Source func(ctx context.Context, base Base) (Snapshot, error)

// Moment describes a snapshot.
type Moment struct {
	Time        time.Time
	Consistency Consistency
	// Warning says why a running guest with an agent was not frozen.
	Warning string
	// Mark names the record of the changes after this moment. No two snapshots have the same one.
	// Empty: there is no such record.
	Mark string
	// Files are small files of the machine, such as its settings, by any names.
	Files map[string][]byte
}

// Snapshot is all disks of a machine as they were at one moment.
type Snapshot interface {
	Moment() Moment
	Disks() []Disk
	// Close ends the snapshot, also while it is being read. stored tells whether it became a point.
	Close(ctx context.Context, stored bool) error
}

// Disk is a disk of a snapshot. One goroutine uses it: first Extents, then Read in ascending order.
type Disk interface {
	// Name identifies the disk from one point to the next: its path in the machine's settings.
	Name() string
	// Size is in bytes.
	Size() int64
	// Extents returns the ranges to read, in ascending order. If changed is true, the rest equals the Base;
	// otherwise the rest is zero.
	Extents(ctx context.Context) (list []Extent, changed bool, err error)
	// Read fills b from an offset that is a multiple of BlockSize. What lies before that offset will
	// not be read again.
	Read(ctx context.Context, b []byte, offset int64) error
}

// Image is a disk of a stored point, for several goroutines at once.
type Image struct {
	// Name is the name of its files in the store, such as disk0; Disk is the machine's name of it.
	Name, Disk string
	// Size is in bytes.
	Size int64
	// Content fails for a block that does not match its checksum.
	Content io.ReaderAt
	// Data is what is not zero, in ascending order.
	Data []Extent
	// Changed is what differs from an earlier point, by that point's ID.
	Changed map[string][]Extent
}

// Progress is how far a job is, in bytes.
type Progress struct {
	// Done of Total were read.
	Done, Total int64
	// Written is what went to the store or to restored disks.
	Written int64
}
