package directory

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
)

// leasesName is the file in metaDir that has the nodes' leases from this volume.
const leasesName = "leases"

// Leases is the file of leases, which implements storagelease.Device. Its calls run one at a time, so a write that was abandoned
// has ended before the next one begins.
type Leases struct{ d *Directory }

// NewLeases returns the file of leases in a volume's directory, without accessing it.
func NewLeases(path string) Leases {
	return Leases{&Directory{path: path, slots: make(chan struct{}, 1)}}
}

// withFile opens the file for one call. O_DIRECT bypasses this node's cache in both directions (open(2), "O_DIRECT", on NFS), and
// needs a buffer that is aligned to a page.
func (l Leases) withFile(ctx context.Context, flags, size int, f func(file *os.File, buf []byte) error) error {
	return l.d.do(ctx, func() error {
		file, err := beneath.File(filepath.Join(l.d.path, metaDir, leasesName), flags|os.O_CREATE|unix.O_DIRECT, 0o600)
		if err != nil {
			return err
		}
		buf, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
		if err == nil {
			err = errors.Join(f(file, buf), unix.Munmap(buf))
		}
		return errors.Join(err, file.Close())
	})
}

// ReadAt reads from the file. What was never written reads as zeros.
func (l Leases) ReadAt(ctx context.Context, p []byte, off int64) error {
	read := make(chan []byte, 1) // an abandoned call must not touch p
	err := l.withFile(ctx, os.O_RDONLY, len(p), func(file *os.File, buf []byte) error {
		_, err := file.ReadAt(buf, off)
		read <- bytes.Clone(buf)
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	if err == nil {
		copy(p, <-read)
	}
	return err
}

// WriteAt writes to the file durably.
func (l Leases) WriteAt(ctx context.Context, p []byte, off int64) error {
	p = bytes.Clone(p)
	return l.withFile(ctx, os.O_WRONLY|unix.O_DSYNC, len(p), func(file *os.File, buf []byte) error {
		copy(buf, p)
		_, err := file.WriteAt(buf, off)
		return err
	})
}

// Flush does nothing, because each write is durable.
func (Leases) Flush(context.Context) error { return nil }
