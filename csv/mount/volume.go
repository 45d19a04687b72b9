package mount

import (
	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/host/disk"
)

// Volume is the file system that a mount presents; csv/client implements it. Errors wrap the errno for the
// kernel; other errors become EIO.
type Volume interface {
	Attributes
	Names
	Data
	Handles
	Locks
}

// Attributes accesses the attributes of inodes and of the volume.
type Attributes interface {
	Stat(ino uint64) (*csvpb.Inode, error)
	SetAttr(m *csvpb.SetAttr) (*csvpb.Inode, error)
	StatFS() (size, free int64, err error)
	Xattr(ino uint64, name string) ([]byte, error)
	Xattrs(ino uint64) ([][]byte, error)
	SetXattr(ino uint64, name string, value []byte, flags uint32) error
	RemoveXattr(ino uint64, name string) error
}

// Names accesses directory entries.
type Names interface {
	Lookup(dir uint64, name string) (*csvpb.Inode, error)
	ReadDir(dir uint64) ([]*csvpb.Entry, error)
	Create(m *csvpb.Create) (*csvpb.Inode, error)
	Link(ino, dir uint64, name string) (*csvpb.Inode, error)
	Remove(dir uint64, name string, directory bool) error
	Rename(dir uint64, name string, newDir uint64, newName string, flags uint32) error
}

// LookAhead is an optional interface for a Volume with remote lookups. It receives the entries that will be
// looked up next, so that it can prefetch them.
type LookAhead interface {
	LookAhead(dir uint64, entries []*csvpb.Entry)
}

// Data accesses file contents. A Write at a negative offset appends.
type Data interface {
	Read(ino uint64, p []byte, off int64) (int, error)
	Write(ino uint64, p []byte, off int64) error
	Sync(ino uint64, dataOnly bool) error
	Seek(ino uint64, off int64, data bool) (int64, error)
	Allocate(ino uint64, mode uint32, off, n int64) error
}

// Starter is an optional interface for a Volume that can do ordinary reads and writes asynchronously, without
// a waiting goroutine.
type Starter interface {
	// Start is like disk.Starter.Start, but for a file. It never starts a read beyond the end of the file.
	Start(ino uint64, t disk.Transfer, done func(error)) bool
	// LacksSetID reports whether a file is known to have neither the set-user-ID nor the set-group-ID bit.
	LacksSetID(ino uint64) bool
}

// Handles opens and releases files.
type Handles interface {
	Open(ino uint64) error
	CreateOpen(m *csvpb.Create) (*csvpb.Inode, error)
	Release(ino uint64) error
}

// Locks manages cluster-wide file locks.
type Locks interface {
	SetLock(l csv.Lock, wait bool, stop <-chan struct{}) error
	TestLock(l csv.Lock) (held csv.Lock, conflict bool, err error)
	ReleaseLocks(ino, owner uint64) error
}
