// Package lun presents a LUN as a single file, so that the kernel can create a block device (a loop device)
// from it, regardless of how the node reaches the LUN.
//
// Its only logic is to serialize writes within a block. csv/mount calls it: noded passes a File in place of a
// shared volume's client. The underlying device is the gate through which all of the node's writes pass. An
// I/O blocks while there is no path, and fails if the LUN reports an error, or after Abort.
//
// Caveats: space is never returned to the SAN (UNMAP), because some targets would accept that command even
// from a fenced node.
package lun

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/host/disk"
)

// Name is the name of the file that represents the LUN.
const Name = "lun"

// Inode numbers.
const (
	rootIno = 1
	fileIno = 2
)

const (
	// retryDelay is the delay before an I/O that found no path is retried.
	retryDelay = 50 * time.Millisecond
	// rescanTimeout is the timeout for reading the LUN's size.
	rescanTimeout = time.Second
	// inodeBlockSize is the unit of csvpb.Inode.Blocks, in bytes.
	inodeBlockSize = 64 << 10
)

// File presents a LUN as a directory with one file.
type File struct {
	dev   disk.Device
	ctx   context.Context
	abort context.CancelFunc
	// blockMu is held shared by writes of whole blocks, and exclusively by a partial-block write, which is a
	// read-modify-write.
	blockMu sync.RWMutex
}

// New returns a File for dev. The File never closes dev.
func New(dev disk.Device) *File {
	f := &File{dev: dev}
	f.ctx, f.abort = context.WithCancel(context.Background())
	return f
}

// Abort makes all blocked and future operations fail with EIO.
func (f *File) Abort() { f.abort() }

// until retries an I/O until it succeeds, or fails for a reason other than a missing path.
func (f *File) until(do func(context.Context) error) error {
	for {
		err := do(f.ctx)
		var sense *disk.SenseError
		switch {
		case err == nil:
			return nil
		case f.ctx.Err() != nil, errors.As(err, &sense), errors.Is(err, disk.ErrClosed):
			return fmt.Errorf("%w: %w", err, syscall.EIO)
		}
		select {
		case <-f.ctx.Done():
		case <-time.After(retryDelay):
		}
	}
}

// alignedRange returns the block-aligned byte range that covers n bytes at off.
func (f *File) alignedRange(off int64, n int) (from, to int64) {
	size := int64(f.dev.Info().BlockSize)
	return off / size * size, (off + int64(n) + size - 1) / size * size
}

// Read reads into p and returns the number of bytes read, which is short at the end of the LUN.
func (f *File) Read(ino uint64, p []byte, off int64) (int, error) {
	if ino != fileIno {
		return 0, syscall.EISDIR
	}
	p = p[:max(0, min(int64(len(p)), f.dev.Info().Size-off))]
	if len(p) == 0 {
		return 0, nil
	}
	from, to := f.alignedRange(off, len(p))
	b := p
	if to-from != int64(len(p)) {
		b = make([]byte, to-from)
	}
	if err := f.until(func(ctx context.Context) error { return f.dev.ReadAt(ctx, b, from) }); err != nil {
		return 0, err
	}
	if len(b) != len(p) {
		copy(p, b[off-from:])
	}
	return len(p), nil
}

// Write writes p. A write past the end of the LUN fails with ENOSPC.
func (f *File) Write(ino uint64, p []byte, off int64) error {
	switch {
	case ino != fileIno:
		return syscall.EISDIR
	case len(p) == 0:
		return nil
	case off < 0 || off+int64(len(p)) > f.dev.Info().Size:
		return syscall.ENOSPC
	}
	from, to := f.alignedRange(off, len(p))
	if to-from == int64(len(p)) {
		f.blockMu.RLock()
		defer f.blockMu.RUnlock()
		return f.until(func(ctx context.Context) error { return f.dev.WriteAt(ctx, p, off) })
	}
	f.blockMu.Lock()
	defer f.blockMu.Unlock()
	b := make([]byte, to-from)
	if err := f.until(func(ctx context.Context) error { return f.dev.ReadAt(ctx, b, from) }); err != nil {
		return err
	}
	copy(b[off-from:], p)
	return f.until(func(ctx context.Context) error { return f.dev.WriteAt(ctx, b, from) })
}

// Sync makes all completed writes durable.
func (f *File) Sync(uint64, bool) error { return f.until(f.dev.Flush) }

// Seek reports data everywhere, and a hole at the end.
func (f *File) Seek(_ uint64, off int64, data bool) (int64, error) {
	size := f.dev.Info().Size
	switch {
	case off < 0 || off >= size:
		return 0, syscall.ENXIO
	case data:
		return off, nil
	}
	return size, nil
}

// Allocate is not supported: see the caveats in the package documentation.
func (f *File) Allocate(uint64, uint32, int64, int64) error { return syscall.EOPNOTSUPP }

// Stat returns the attributes of the file or its directory. It rereads the size, because the LUN may have
// grown.
func (f *File) Stat(ino uint64) (*csvpb.Inode, error) {
	if ino == rootIno {
		return &csvpb.Inode{Ino: rootIno, Mode: syscall.S_IFDIR | 0o700, Nlink: 2}, nil
	}
	ctx, cancel := context.WithTimeout(f.ctx, rescanTimeout)
	defer cancel()
	info, err := disk.Rescan(ctx, f.dev)
	if err != nil {
		info = f.dev.Info() // fall back to the last known size
	}
	return &csvpb.Inode{
		Ino: fileIno, Mode: syscall.S_IFREG | 0o600, Nlink: 1, Size: info.Size, Blocks: uint64(info.Size / inodeBlockSize),
	}, nil
}

// Lookup finds the file.
func (f *File) Lookup(dir uint64, name string) (*csvpb.Inode, error) {
	if dir != rootIno || name != Name {
		return nil, syscall.ENOENT
	}
	return f.Stat(fileIno)
}

// ReadDir lists the file.
func (f *File) ReadDir(uint64) ([]*csvpb.Entry, error) {
	return []*csvpb.Entry{{Name: []byte(Name), Ino: fileIno, Type: syscall.S_IFREG}}, nil
}

// StatFS reports that the LUN is full.
func (f *File) StatFS() (size, free int64, err error) { return f.dev.Info().Size, 0, nil }

// The following methods only satisfy mount.Volume, which is designed for file systems with creatable files,
// owners and locks.

// SetAttr always fails with EPERM.
func (f *File) SetAttr(*csvpb.SetAttr) (*csvpb.Inode, error) { return nil, syscall.EPERM }

// Xattr always fails with EOPNOTSUPP.
func (f *File) Xattr(uint64, string) ([]byte, error) { return nil, syscall.EOPNOTSUPP }

// Xattrs returns an empty list.
func (f *File) Xattrs(uint64) ([][]byte, error) { return nil, nil }

// SetXattr always fails with EOPNOTSUPP.
func (f *File) SetXattr(uint64, string, []byte, uint32) error { return syscall.EOPNOTSUPP }

// RemoveXattr always fails with EOPNOTSUPP.
func (f *File) RemoveXattr(uint64, string) error { return syscall.EOPNOTSUPP }

// Create always fails with EPERM.
func (f *File) Create(*csvpb.Create) (*csvpb.Inode, error) { return nil, syscall.EPERM }

// CreateOpen always fails with EPERM.
func (f *File) CreateOpen(*csvpb.Create) (*csvpb.Inode, error) { return nil, syscall.EPERM }

// Link always fails with EPERM.
func (f *File) Link(uint64, uint64, string) (*csvpb.Inode, error) { return nil, syscall.EPERM }

// Remove always fails with EPERM.
func (f *File) Remove(uint64, string, bool) error { return syscall.EPERM }

// Rename always fails with EPERM.
func (f *File) Rename(uint64, string, uint64, string, uint32) error { return syscall.EPERM }

// Open is a no-op.
func (f *File) Open(uint64) error { return nil }

// Release is a no-op.
func (f *File) Release(uint64) error { return nil }

// SetLock always succeeds: only this node's noded uses the file, for one user at a time.
func (f *File) SetLock(csv.Lock, bool, <-chan struct{}) error { return nil }

// TestLock never reports a conflict.
func (f *File) TestLock(csv.Lock) (csv.Lock, bool, error) { return csv.Lock{}, false, nil }

// ReleaseLocks is a no-op.
func (f *File) ReleaseLocks(uint64, uint64) error { return nil }
