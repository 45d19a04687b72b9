package handover

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"sync"

	"quorate/csv"
)

// recordSize is the length of a record, in bytes. It divides the page size.
const recordSize = 64

// maxObsolete is the number of obsolete records that are tolerated before the file is rewritten.
const maxObsolete = 1 << 16

// Kinds of record.
const (
	opened byte = 1 + iota
	closed
	owner
	locked
	unlocked
	written
	recorded
)

// Handle is an open file.
type Handle struct {
	Ino uint64
	// Origin is the number of the kernel request that opened the file.
	Origin uint64
	// Owners is the set of lock owners that have taken locks through the handle.
	Owners map[uint64]bool
}

// File stores the open files, locks and unrecorded writes of one volume.
type File struct {
	path string

	mu sync.Mutex
	// The fields below are guarded by mu.
	f       *os.File // nil after a write error, Remove or Close
	records int
	handles map[uint64]Handle
	locks   *csv.Locks
	written map[uint64][]batchedWrite
}

func newFile(path string) *File {
	return &File{path: path, handles: map[uint64]Handle{}, locks: csv.NewLocks(), written: map[uint64][]batchedWrite{}}
}

// Open reads the file that an earlier process left at path, and keeps appending to it. It returns
// fs.ErrNotExist if the file does not exist.
func Open(path string) (*File, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the list of open files: %w", err)
	}
	h := newFile(path)
	for ; len(b) >= recordSize; b = b[recordSize:] {
		if err := h.apply(decode(b)); err != nil {
			return nil, fmt.Errorf("read the list of open files: %s: %w", path, err)
		}
	}
	return h, h.rewrite()
}

// Create creates an empty file.
func Create(path string) (*File, error) {
	h := newFile(path)
	return h, h.rewrite()
}

// record is one entry of the file. For a write, id is the batch number, origin and start are the block
// positions on the volume and in the file, pid is the number of blocks, and end is the file size.
type record struct {
	kind             byte
	class, typ       byte
	pid              uint32
	ino, id, origin  uint64 // id is a handle, or the owner of a lock
	start, end, time int64
}

func (r record) encode() []byte {
	b := make([]byte, recordSize)
	b[0] = r.kind
	b[1] = r.class
	b[2] = r.typ
	binary.LittleEndian.PutUint32(b[4:], r.pid)
	for i, n := range []uint64{r.ino, r.id, r.origin, uint64(r.start), uint64(r.end), uint64(r.time)} {
		binary.LittleEndian.PutUint64(b[8+8*i:], n)
	}
	return b
}

func decode(b []byte) record {
	num := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8+8*i:]) }
	return record{
		kind: b[0], class: b[1], typ: b[2], pid: binary.LittleEndian.Uint32(b[4:]),
		ino: num(0), id: num(1), origin: num(2), start: int64(num(3)), end: int64(num(4)), time: int64(num(5)),
	}
}

// errUnknown means that another version wrote the file.
var errUnknown = errors.New("unknown record type for this version")

// apply applies a record to the data in memory.
func (h *File) apply(r record) error {
	switch r.kind {
	case opened:
		h.handles[r.id] = Handle{Ino: r.ino, Origin: r.origin, Owners: map[uint64]bool{}}
	case closed:
		delete(h.handles, r.id)
	case owner:
		if x, ok := h.handles[r.id]; ok {
			x.Owners[r.origin] = true
		}
	case locked:
		h.locks.Set(csv.Lock{
			Ino: r.ino, Class: csv.Class(r.class), Type: csv.LockType(r.typ), Owner: csv.Owner{Owner: r.id},
			Start: r.start, End: r.end, PID: r.pid,
		})
	case unlocked:
		h.locks.Release(r.ino, csv.Owner{Owner: r.id})
	case written:
		h.noteWritten(r.written())
	case recorded:
		h.noteRecorded(r.ino, r.id)
	default:
		return errUnknown
	}
	return nil
}

func lockRecord(l csv.Lock) record {
	return record{
		kind: locked, class: byte(l.Class), typ: byte(l.Type), pid: l.PID, ino: l.Ino, id: l.Owner.Owner, start: l.Start, end: l.End,
	}
}

// liveRecords returns an upper bound on the number of records that the current state needs.
func (h *File) liveRecords() int {
	n := len(h.handles) + h.locks.Count()
	for _, x := range h.handles {
		n += len(x.Owners)
	}
	for _, w := range h.written {
		n += len(w)
	}
	return n
}

// rewrite replaces the file with one that holds only the current state.
func (h *File) rewrite() error {
	var b []byte
	for fh, x := range h.handles {
		b = append(b, record{kind: opened, id: fh, ino: x.Ino, origin: x.Origin}.encode()...)
		for o := range x.Owners {
			b = append(b, record{kind: owner, id: fh, origin: o}.encode()...)
		}
	}
	for _, l := range h.locks.All() {
		b = append(b, lockRecord(l).encode()...)
	}
	for _, ns := range h.written {
		for _, n := range ns {
			b = append(b, writtenRecord(n).encode()...)
		}
	}
	f, err := os.OpenFile(h.path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("write the list of open files: %w", err)
	}
	if _, err = f.Write(b); err == nil {
		err = os.Rename(h.path+".new", h.path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write the list of open files: %w", err), f.Close())
	}
	if h.f != nil {
		_ = h.f.Close()
	}
	h.f, h.records = f, len(b)/recordSize
	return nil
}

// addRecord records one change, in memory and in the file.
func (h *File) addRecord(r record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_ = h.apply(r) // cannot fail: the kind is known
	if h.f == nil {
		return
	}
	h.records++
	var err error
	if h.records > 2*h.liveRecords()+maxObsolete {
		err = h.rewrite()
	} else {
		_, err = h.f.Write(r.encode())
	}
	if err != nil {
		h.removeLocked()
	}
}

// Opened records a new handle, with the number of the kernel request that opened it.
func (h *File) Opened(fh, ino, origin uint64) {
	h.addRecord(record{kind: opened, id: fh, ino: ino, origin: origin})
}

// Closed records that a handle was closed.
func (h *File) Closed(fh uint64) { h.addRecord(record{kind: closed, id: fh}) }

// Owner records that a lock owner took a lock through a handle.
func (h *File) Owner(fh, who uint64) { h.addRecord(record{kind: owner, id: fh, origin: who}) }

// Locked records that a lock was taken, or released if its type is Unlock. The owner's node is not stored.
func (h *File) Locked(l csv.Lock) { h.addRecord(lockRecord(l)) }

// Unlocked records that an owner has released all its locks on an inode.
func (h *File) Unlocked(ino, who uint64) { h.addRecord(record{kind: unlocked, ino: ino, id: who}) }

// Handles returns the open files, by handle.
func (h *File) Handles() map[uint64]Handle {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make(map[uint64]Handle, len(h.handles))
	for fh, x := range h.handles {
		x.Owners = maps.Clone(x.Owners)
		out[fh] = x
	}
	return out
}

// Locks returns the locks that are held.
func (h *File) Locks() []csv.Lock {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.locks.All()
}

// Remove deletes the file, so that no other process can take over the mount.
func (h *File) Remove() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.removeLocked()
}

func (h *File) removeLocked() {
	if h.f != nil {
		_ = h.f.Close()
		h.f = nil
	}
	if err := os.Remove(h.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		_ = os.Truncate(h.path, 0)
	}
}

// Close closes the file and leaves it in place for the next process.
func (h *File) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.f == nil {
		return nil
	}
	f := h.f
	h.f = nil
	return f.Close()
}

var _ io.Closer = (*File)(nil)
