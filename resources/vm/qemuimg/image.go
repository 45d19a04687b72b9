package qemuimg

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/sparse"
	"quorate/host/image"
	"quorate/host/image/vhd"
)

// copyBuffer is how much of an image is copied at once, in bytes.
const copyBuffer = 1 << 20

// Image is an external file from which a disk is created, in any format that QEMU can read.
type Image struct {
	// Name is the image's name in messages.
	Name string
	// File is the image, or an archive that contains it.
	File *os.File
	// Offset and Size are where the archive has the image, in bytes. Size 0: File is the image.
	Offset, Size int64
	// Beside opens another file in the image's directory by name, if the disk has several
	// files. If nil, the image must be self-contained.
	Beside func(name string) (*os.File, error)
	// Parents are the earlier files of a disk of Hyper-V, the oldest last. Without them they are opened with Beside.
	Parents []*os.File
	// Raw is set if the image is known to be a raw disk, whatever the guest has written to its start.
	Raw bool
	// Packed is set if an appliance has the image compressed or in chunks. Unpack it before Open.
	Packed *Packed
	// Bandwidth limits the copy, in bytes of data per second; 0: no limit.
	Bandwidth int64
}

// Measure returns the size of the image's disk in bytes, or an error if no disk can be created
// from it.
func (i Image) Measure(ctx context.Context) (int64, error) {
	if i.Packed != nil {
		return i.measurePacked(ctx)
	}
	src, err := i.Open(ctx)
	if err != nil {
		return 0, err
	}
	defer src.Close()
	return src.size, nil
}

// NeedsUEFI reports whether the image has an OS that only UEFI can boot.
func (i Image) NeedsUEFI(ctx context.Context) (bool, error) {
	head, err := i.Head(ctx)
	return image.NeedsUEFI(head), err
}

// Head returns the start of the image's disk, which has the partition table. It returns nil if that is unknown until the image is
// unpacked.
func (i Image) Head(ctx context.Context) ([]byte, error) {
	if i.Packed != nil {
		_, head, err := i.preview()
		return head, err
	}
	src, err := i.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	return src.head(ctx)
}

// Source is an open image.
type Source struct {
	file   *os.File
	name   string
	driver string // QEMU's name of the format
	size   int64  // size of the disk, in bytes
	// offset and length are the image's place in an archive; length 0: it is the whole file.
	offset, length int64
	// parts have the data of a disk that VMware has split or that has snapshots. tables describe them to QEMU: one for each
	// snapshot, the newest first.
	parts  []*os.File
	tables []string
	before []os.FileInfo // of all that is read
	// chain is set for a disk of Hyper-V, which QEMU does not read. parts has its parents.
	chain vhd.Chain
	// imageSize is the size of the file, or of its part in an archive.
	imageSize int64
	// bandwidth is that of the Image.
	bandwidth int64
}

// Open opens the image, and refuses it if no disk can be created from it.
func (i Image) Open(ctx context.Context) (*Source, error) {
	src, err := i.openFiles()
	if err == nil {
		err = src.detectFormat(ctx, i)
	}
	if err != nil {
		src.Close()
		return nil, err
	}
	return src, nil
}

// Close closes the image.
func (s *Source) Close() {
	for _, f := range s.read() {
		f.Close()
	}
}

// Size is the size of the disk, in bytes.
func (s *Source) Size() int64 { return s.size }

// read are the files that have the disk's data.
func (s *Source) read() []*os.File {
	if s.file == nil {
		return nil
	}
	return append([]*os.File{s.file}, s.parts...)
}

// SamePath returns a path with which any process can reopen an open file, even if the file was renamed or
// replaced.
func SamePath(f *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()) }

// openFiles opens the files of the image, and runs no program. Even after an error, the result has those that were found, and must be
// closed.
func (i Image) openFiles() (s *Source, err error) {
	s = &Source{name: i.Name, offset: i.Offset, length: i.Size, bandwidth: i.Bandwidth}
	if s.file, err = reopen(i.File, os.O_RDONLY); err != nil { // File may have been opened without the right to read
		return s, fmt.Errorf("image %s: %w", i.Name, err)
	}
	size, err := s.file.Seek(0, io.SeekEnd) // also for a device
	if err == nil && size < s.offset+s.length {
		return s, fmt.Errorf("%w: %s is incomplete: transfer it again", image.ErrUnfit, s.name)
	}
	s.imageSize = cmp.Or(s.length, size)
	if err == nil && !i.Raw {
		err = s.openChain(i)
	}
	if err == nil && !i.Raw && s.chain == nil && i.Beside != nil {
		err = s.join(s.imageSize, i.Beside)
	}
	if err != nil {
		return s, fmt.Errorf("image %s: %w", s.name, err)
	}
	return s, nil
}

// detectFormat determines the format and size of the image.
func (s *Source) detectFormat(ctx context.Context, i Image) (err error) {
	size := s.imageSize
	switch {
	case s.chain != nil && slices.ContainsFunc(s.read(), hasWriteLock):
		return fmt.Errorf("image %s: %w", s.name, errBeingWritten)
	case s.chain != nil:
		size = s.chain[0].Size
	case s.tables != nil:
		s.driver = "vmdk"
	case i.Raw && size > 0:
		s.driver = "raw"
	default:
		if s.driver, err = image.DiskDriver(s.content(size), size, s.name); err != nil {
			return err
		}
	}
	for _, f := range s.read() {
		info, err := f.Stat()
		if err != nil {
			return fmt.Errorf("image %s: %w", s.name, err)
		}
		s.before = append(s.before, info)
	}
	if s.driver != "raw" && s.chain == nil {
		if size, err = s.inspect(ctx); err != nil {
			return fmt.Errorf("image %s: %w", s.name, err)
		}
	}
	s.size = DiskSize(size)
	return nil
}

// content is the image itself, if it has this many bytes.
func (s *Source) content(size int64) *io.SectionReader {
	return io.NewSectionReader(s.file, s.offset, size)
}

// CopyTo writes the image's disk to an empty file, and reports the progress.
func (s *Source) CopyTo(ctx context.Context, to *os.File, copied func(int64)) error {
	fill := s.convert
	if s.chain != nil {
		fill = s.copyChain
	} else if s.driver == "raw" {
		fill = func(ctx context.Context, to *os.File, copied func(int64)) error {
			return sparse.Copy{From: s.file, Offset: s.offset, Length: s.length, Bandwidth: s.bandwidth, Progress: copied}.To(ctx, to)
		}
	}
	err := fill(ctx, to, copied)
	if err == nil {
		err = s.unchanged()
	}
	if err != nil {
		return fmt.Errorf("copy the image %s: %w", s.name, err)
	}
	return nil
}

// unchanged refuses an image that has been written to since it was opened, because the copy would mix two states of the disk.
func (s *Source) unchanged() error {
	for i, f := range s.read() {
		var is unix.Statx_t
		// NFS and SMB would otherwise respond from their caches (statx(2), AT_STATX_FORCE_SYNC).
		if err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &is); err != nil {
			return err
		}
		was := s.before[i].Sys().(*syscall.Stat_t)
		// The time of the last write can be set back, which must not hide a new header: qemu-img reads that again.
		isForged := s.driver != "raw" && (was.Ctim.Sec != is.Ctime.Sec || was.Ctim.Nsec != int64(is.Ctime.Nsec))
		if was.Size != int64(is.Size) || !s.before[i].ModTime().Equal(time.Unix(is.Mtime.Sec, int64(is.Mtime.Nsec))) || isForged {
			return errChanged
		}
	}
	return nil
}
