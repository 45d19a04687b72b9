package mount

import (
	"errors"
	"maps"
	"math"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"quorate/csv/csvpb"
)

// fileSystem handles the kernel's FUSE requests.
type fileSystem struct {
	fuse.RawFileSystem
	c       Volume
	from    func(uint64) Volume
	keep    Keep
	traffic *traffic
	// gone is closed when the file system has been unmounted.
	gone chan struct{}

	mu sync.Mutex
	// The fields below are guarded by mu.
	handles          map[uint64]*handle
	next             uint64
	inheritedHandles map[uint64]uint64 // handles of an earlier process, by the number of the request that opened them
}

// handlesPerProcess is the number of handle IDs reserved for each serving process.
const handlesPerProcess = 1 << 40

func newFileSystem(o Options, done *traffic) *fileSystem {
	f := &fileSystem{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), c: o.Volume, from: o.From, keep: o.Keep, traffic: done,
		handles: map[uint64]*handle{}, next: 1,
		inheritedHandles: map[uint64]uint64{}, gone: make(chan struct{}),
	}
	if in := o.Inherited; in != nil {
		f.next += uint64(in.Turn) * handlesPerProcess
		for fh, h := range in.Handles {
			f.handles[fh] = &handle{ino: h.Ino, owners: maps.Clone(h.Owners)}
			f.inheritedHandles[h.Origin] = fh
		}
	}
	return f
}

// resent is the bit that marks a request that the kernel has resent (FUSE_UNIQUE_RESEND).
const resent = 1 << 63

// forRequest returns the volume bound to a modifying request, so that a resent request is not executed twice.
func (f *fileSystem) forRequest(h *fuse.InHeader) Volume {
	if f.from == nil {
		return f.c
	}
	return f.from(h.Unique &^ resent)
}

// openedBefore returns the handle that an earlier process created for a resent request.
func (f *fileSystem) openedBefore(h *fuse.InHeader) (uint64, bool) {
	if h.Unique&resent == 0 {
		return 0, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	fh, ok := f.inheritedHandles[h.Unique&^resent]
	return fh, ok
}

// handle is an open file or directory.
type handle struct {
	sync.Mutex
	ino     uint64
	owners  map[uint64]bool // owners of the locks that were taken through this handle
	entries []*csvpb.Entry  // the directory's contents when it was last read from offset 0
	ahead   uint64          // index in entries up to which attributes were prefetched
}

func (f *fileSystem) String() string { return "quorate" }

func (f *fileSystem) addHandle(ino uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	fh := f.next
	f.next++
	f.handles[fh] = &handle{ino: ino, owners: map[uint64]bool{}}
	return fh
}

func (f *fileSystem) handle(fh uint64) *handle {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.handles[fh]
}

func (f *fileSystem) dropHandle(fh uint64) *handle {
	f.mu.Lock()
	defer f.mu.Unlock()
	h := f.handles[fh]
	delete(f.handles, fh)
	return h
}

// status converts an error to the kernel's error number.
func status(err error) fuse.Status {
	if err == nil {
		return fuse.OK
	}
	if e, ok := errors.AsType[syscall.Errno](err); ok {
		return fuse.Status(e)
	}
	return fuse.EIO
}

const sector = 512

func fillAttr(i *csvpb.Inode, a *fuse.Attr) {
	a.Ino = i.Ino
	a.Size = uint64(i.Size)
	a.Blocks = i.Blocks * (65536 / sector)
	a.Blksize = 4096
	a.Mode = i.Mode
	a.Nlink = i.Nlink
	a.Uid = i.Uid
	a.Gid = i.Gid
	a.Rdev = i.Rdev
	a.Atime, a.Atimensec = splitTime(i.Atime)
	a.Mtime, a.Mtimensec = splitTime(i.Mtime)
	a.Ctime, a.Ctimensec = splitTime(i.Ctime)
}

// nanoseconds returns t in nanoseconds since 1970, clamped to the range that a volume can store (1677 to
// 2262).
func nanoseconds(t time.Time) int64 {
	switch {
	case t.Before(time.Unix(0, math.MinInt64)):
		return math.MinInt64
	case t.After(time.Unix(0, math.MaxInt64)):
		return math.MaxInt64
	}
	return t.UnixNano()
}

func splitTime(ns int64) (sec uint64, nsec uint32) {
	s, n := ns/int64(time.Second), ns%int64(time.Second)
	if n < 0 {
		s, n = s-1, n+int64(time.Second)
	}
	return uint64(s), uint32(n)
}

func fillEntry(i *csvpb.Inode, out *fuse.EntryOut) {
	out.NodeId, out.Generation = i.Ino, 1
	fillAttr(i, &out.Attr)
}

func (f *fileSystem) Lookup(_ <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	i, err := f.c.Lookup(h.NodeId, name)
	if err != nil {
		return status(err)
	}
	fillEntry(i, out)
	return fuse.OK
}

func (f *fileSystem) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	i, err := f.c.Stat(in.NodeId)
	if err != nil {
		return status(err)
	}
	fillAttr(i, &out.Attr)
	return fuse.OK
}

func (f *fileSystem) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	m := &csvpb.SetAttr{Ino: in.NodeId}
	if v, ok := in.GetMode(); ok {
		m.Mode = &v
	}
	if v, ok := in.GetUID(); ok {
		m.Uid = &v
	}
	if v, ok := in.GetGID(); ok {
		m.Gid = &v
	}
	if v, ok := in.GetSize(); ok {
		s := int64(v)
		if s < 0 {
			return fuse.Status(syscall.EFBIG)
		}
		m.Size = &s
	}
	if v, ok := in.GetATime(); ok {
		n := nanoseconds(v)
		m.Atime = &n
	}
	if v, ok := in.GetMTime(); ok {
		n := nanoseconds(v)
		m.Mtime = &n
	}
	i, err := f.forRequest(&in.InHeader).SetAttr(m)
	if err == nil && i == nil {
		i, err = f.c.Stat(in.NodeId)
	}
	if err != nil {
		return status(err)
	}
	fillAttr(i, &out.Attr)
	return fuse.OK
}

func (f *fileSystem) Access(<-chan struct{}, *fuse.AccessIn) fuse.Status { return fuse.ENOSYS }

func (f *fileSystem) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	size, free, err := f.c.StatFS()
	if err != nil {
		return status(err)
	}
	const unit = 4096
	out.Bsize = unit
	out.Frsize = unit
	out.NameLen = 255
	out.Blocks = uint64(size / unit)
	out.Bfree = uint64(free / unit)
	out.Bavail = uint64(free / unit)
	out.Files, out.Ffree = 1<<32, 1<<32
	return fuse.OK
}
