// Package vhd reads the disks of Hyper-V with their checkpoints: chains of VHDX or of VHD files. QEMU reads neither a chain, nor
// logical sectors of 4096 bytes, nor a VHDX with a log unless it may write to the file.
//
// It is called by resources/vm/qemuimg and by the import. It opens no file and writes nothing: the caller finds the parents.
//
// Caveats: the files are untrusted, and so are the paths in them. Tables are not cached, so the files must not change.
package vhd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf16"
	"uuid"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	// maxDiskSize is the size of the largest disk ([MS-VHDX], 2.6.2.2), and maxFileSize keeps sums of offsets from overflowing.
	maxDiskSize = 64 << 40
	maxFileSize = 2 * maxDiskSize
)

// MaxChain limits the files of one disk. Hyper-V supports 50 checkpoints, but failed backups leave longer chains.
const MaxChain = 256

var (
	// ErrOtherFormat means that a file is neither a VHDX nor a VHD.
	ErrOtherFormat = errors.New("it is neither a VHDX nor a VHD file")
	// ErrDamaged means that a file contradicts its format, or needs a feature that the specification lacks.
	ErrDamaged = errors.New("it is damaged or incomplete: compare its size and checksum with the original")
)

func damaged(format string, a ...any) error {
	return fmt.Errorf("%w (%s)", ErrDamaged, fmt.Sprintf(format, a...))
}

// File is one file of a disk.
type File struct {
	// Size is the size of the disk, and the others are those of its sectors, all in bytes.
	Size                          int64
	LogicalSector, PhysicalSector int
	// ParentPaths are the Windows paths of the parent, in the order in which to try them. Only a differencing file has any.
	ParentPaths []string
	// Replayed is set if the file was not closed properly, and is read with the changes in its log.
	Replayed bool

	content   io.ReaderAt
	length    int64 // of content
	id        uuid.UUID
	parentIDs []uuid.UUID
	blockSize int64
	table     blockTable
	// structures are the parts of the file in which no block may be.
	structures []Extent
}

// Extent is a range of bytes.
type Extent struct{ Offset, Length int64 }

func (e Extent) end() int64 { return e.Offset + e.Length }

// blockTable is what differs between the formats.
type blockTable interface {
	// visit calls do for the blocks from first to before end, except for those that the file leaves to its parent.
	visit(first, end int64, do func(index int64, b block) error) error
	// mask returns the bit of a sector within its byte of a bitmap.
	mask(sector int64) byte
}

// block says where a file has a block of the disk.
type block struct {
	isZero bool
	// data and bitmap are offsets in the file. Without a bitmap, which is 0, the file has all sectors of the block.
	data, bitmap int64
}

// Open reads the headers of a file of the given length.
func Open(r io.ReaderAt, length int64) (*File, error) {
	if length < footerSize {
		return nil, ErrOtherFormat
	}
	signature, err := read(r, 0, 8)
	if err != nil {
		return nil, err
	}
	f := &File{content: r, length: min(length, maxFileSize)}
	if string(signature) == "vhdxfile" { // [MS-VHDX], 2.2.1
		err = f.openVHDX()
	} else {
		err = f.openVHD(string(signature) == footerCookie)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// HasParent reports whether the file has only the changes to another.
func (f *File) HasParent() bool { return len(f.ParentPaths) > 0 }

// ParentName returns the name of the parent's file without its directory, or "".
func (f *File) ParentName() string {
	if !f.HasParent() {
		return ""
	}
	path := f.ParentPaths[0]
	return path[strings.LastIndexAny(path, `/\`)+1:]
}

// IsParentOf reports whether child is based on this file. A VHDX must also be unchanged since then ([MS-VHDX], 2.6.2.4 and 2.6.2.6.3).
func (f *File) IsParentOf(child *File) bool {
	return slices.Contains(child.parentIDs, f.id) && f.LogicalSector == child.LogicalSector
}

func (f *File) blocks() int64 { return divideUp(f.Size, f.blockSize) }

func divideUp(n, by int64) int64 { return (n + by - 1) / by }

func isPowerOfTwo(n int64) bool { return n > 0 && n&(n-1) == 0 }

// bounded converts an offset or a length from a file. One that is too large stays too large.
func bounded(n uint64) int64 { return int64(min(n, 2*maxFileSize)) }

func read(r io.ReaderAt, at, n int64) ([]byte, error) {
	b := make([]byte, n)
	return b, readFull(r, b, at)
}

func readFull(r io.ReaderAt, b []byte, at int64) error {
	n, err := r.ReadAt(b, at)
	if n == len(b) {
		return nil
	} else if errors.Is(err, io.EOF) {
		return damaged("it ends before byte %d", at+int64(len(b)))
	}
	return err
}

func fromUTF16(b []byte, order binary.ByteOrder) string {
	var units []uint16
	for ; len(b) >= 2 && order.Uint16(b) != 0; b = b[2:] {
		units = append(units, order.Uint16(b))
	}
	return string(utf16.Decode(units))
}
