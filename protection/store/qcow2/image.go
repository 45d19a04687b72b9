// Package qcow2 writes and reads the images of a backup store: qcow2 of version 3 with clusters of
// 64 KiB, which may be compressed with zstd, without snapshots or other features (docs/interop/qcow2.txt of QEMU).
//
// protection/store calls it, and protection/capture for empty images. It exists because qemu-img
// cannot write an image as a stream, which encryption needs, and because no library for Go writes the
// format. It opens no file, and refuses images with features that it does not write.
package qcow2

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"quorate/host/image/qcow2header"
)

// Sizes of the format.
const (
	// Cluster is the size of a block of the disk and of a table, in bytes.
	Cluster     = 1 << clusterBits
	clusterBits = 16
	// TableBlocks is how many blocks one L2 table maps.
	TableBlocks = Cluster / 8
	// counted is how many clusters one refcount block counts, with 16 bits each.
	counted = Cluster / 2
	// MaxSize is the size of the largest disk, in bytes.
	MaxSize = 64 << 40
	// maxBacking is the longest name of a backing file, in bytes ("Header").
	maxBacking = 1023
)

// Fields of the header and of table entries ("Header", "Cluster mapping").
const (
	magic         = qcow2header.Magic
	headerLength  = qcow2header.Length
	refcountOrder = 4
	backingFormat = qcow2header.BackingFormatExtension
	copied        = 1 << 63 // the cluster's refcount is 1
	// An image that may have blocks compressed with zstd has this incompatible feature, and a longer header with this
	// compression_type ("Additional fields").
	compressionFeature     = 1 << 3
	compressionZstd        = 1
	compressedHeaderLength = headerLength + 8
	// nameAt is where the name of the backing file is: after the extension and the zeros that end the extensions.
	nameAt = 256
)

// ErrFormat means that an image is damaged, or was not written by this package.
var ErrFormat = errors.New("not a valid image of a backup")

var be = binary.BigEndian

// Entry is the location of a block: Absent, Zero, the offset of its cluster in the file, or the descriptor of its compressed data.
type Entry int64

// Entries without a cluster.
const (
	// Absent blocks are those of the backing file, or zero if there is none.
	Absent Entry = 0
	Zero   Entry = 1
)

// HasData reports whether the block is stored in the file.
func (e Entry) HasData() bool { return e > Zero }

// Header describes an image.
type Header struct {
	// Size is the virtual size of the disk, in bytes.
	Size int64
	// Backing is the name of the backing file, and BackingFormat its format. Empty: there is none.
	Backing, BackingFormat string
	// Compressed allows compressed blocks.
	Compressed bool
}

func ceil(n, unit int64) int64 { return (n + unit - 1) / unit }

// Tables is how many L2 tables the disk can have.
func (h Header) Tables() int64 { return ceil(h.Size, Cluster*TableBlocks) }

// countTableClusters returns a refcount table size for twice the clusters of a full image, so that the table
// never has to move.
func (h Header) countTableClusters() int64 {
	return ceil(2*(ceil(h.Size, Cluster)+counted), counted*TableBlocks)
}

func (h Header) encode(l1At, countTableAt int64) []byte {
	b := make([]byte, Cluster)
	copy(b, magic)
	be.PutUint32(b[4:], 3)
	be.PutUint32(b[20:], clusterBits)
	be.PutUint64(b[24:], uint64(h.Size))
	be.PutUint32(b[36:], uint32(h.Tables()))
	be.PutUint64(b[40:], uint64(l1At))
	be.PutUint64(b[48:], uint64(countTableAt))
	be.PutUint32(b[56:], uint32(h.countTableClusters()))
	be.PutUint32(b[96:], refcountOrder)
	length := uint32(headerLength)
	if h.Compressed {
		be.PutUint64(b[72:], compressionFeature)
		b[headerLength], length = compressionZstd, compressedHeaderLength
	}
	be.PutUint32(b[100:], length)
	if h.Backing != "" {
		be.PutUint32(b[length:], backingFormat)
		be.PutUint32(b[length+4:], uint32(len(h.BackingFormat)))
		copy(b[length+8:], h.BackingFormat)
		be.PutUint64(b[8:], nameAt)
		be.PutUint32(b[16:], uint32(len(h.Backing)))
		copy(b[nameAt:], h.Backing)
	}
	return b
}

// Image is an open image. Several goroutines may read it at once.
type Image struct {
	Header
	file               io.ReaderAt
	l1At, countTableAt int64
	countTableLength   int64 // in clusters
	l1                 []Entry
}

// Open reads the header and the L1 table.
func Open(file io.ReaderAt) (*Image, error) {
	b := make([]byte, Cluster)
	if err := readAt(file, b, 0); err != nil {
		return nil, err
	}
	h, err := qcow2header.Parse(b)
	m := &Image{
		file: file, l1At: int64(h.L1Offset), countTableAt: int64(h.RefcountTableOffset), countTableLength: int64(h.RefcountTableClusters),
	}
	m.Size, m.Compressed = int64(h.Size), h.IncompatibleFeatures == compressionFeature && b[headerLength] == compressionZstd
	var backingErr error
	m.Backing, m.BackingFormat, backingErr = h.Backing()
	switch {
	case err != nil || h.Version != 3 || h.ClusterBits != clusterBits || h.RefcountOrder != refcountOrder:
		return nil, fmt.Errorf("%w: its header is not that of qcow2 version 3 with clusters of 64 KiB", ErrFormat)
	case h.Encryption != 0 || h.Snapshots != 0 || h.IncompatibleFeatures != 0 && !m.Compressed:
		return nil, fmt.Errorf("%w: another program has added features or snapshots", ErrFormat)
	case m.Size <= 0 || m.Size > MaxSize || int64(h.L1Entries) != m.Tables() || m.countTableLength != m.countTableClusters(),
		!isCluster(m.l1At) || !isCluster(m.countTableAt) || h.BackingLength > maxBacking || backingErr != nil:
		return nil, fmt.Errorf("%w: its header has impossible values", ErrFormat)
	}
	m.l1, err = m.offsets(m.l1At, m.Tables())
	return m, err
}

// isCluster reports whether a cluster other than the header can be at this offset.
func isCluster(at int64) bool { return at > 0 && at%Cluster == 0 && at <= 2*MaxSize }

// valid reports whether this package can have written an entry with data. It does not depend on the header, which Commit may
// change while the image is open.
func (e Entry) valid() bool {
	if e.compressed() {
		return e.offset()%sector == 0 && e.length() < Cluster && isCluster(e.offset()/Cluster*Cluster)
	}
	return isCluster(int64(e))
}

// readAt fills b. A file that is too short is damaged.
func readAt(file io.ReaderAt, b []byte, at int64) error {
	n, err := file.ReadAt(b, at)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%w: it ends before byte %d", ErrFormat, at+int64(len(b)))
	}
	return err
}

// entries reads a table.
func (m *Image) entries(at, n int64) ([]Entry, error) {
	b := make([]byte, 8*n)
	if err := readAt(m.file, b, at); err != nil {
		return nil, err
	}
	out := make([]Entry, n)
	for i := range out {
		out[i] = Entry(be.Uint64(b[8*i:]) &^ copied)
		if e := out[i]; e.HasData() && !e.valid() {
			return nil, fmt.Errorf("%w: the table at byte %d has the entry %#x", ErrFormat, at, int64(e))
		}
	}
	return out, nil
}

// offsets reads a table that points to other tables.
func (m *Image) offsets(at, n int64) ([]Entry, error) {
	out, err := m.entries(at, n)
	for _, e := range out {
		if e == Zero || e.compressed() {
			return nil, fmt.Errorf("%w: the table at byte %d has a reserved bit set", ErrFormat, at)
		}
	}
	return out, err
}

// Table returns the entries of TableBlocks blocks, from block n*TableBlocks; nil if all are Absent.
func (m *Image) Table(n int64) ([]Entry, error) {
	if n >= int64(len(m.l1)) || m.l1[n] == Absent {
		return nil, nil
	}
	return m.entries(int64(m.l1[n]), TableBlocks)
}

// Read reads the block of an entry with data into b, which has Cluster bytes.
func (m *Image) Read(b []byte, e Entry) error {
	if e.compressed() {
		return m.readCompressed(b, e)
	}
	return readAt(m.file, b, int64(e))
}

// readStored returns the block of an entry with data as it is in the file, in a part of buffer.
func (m *Image) readStored(buffer []byte, e Entry) ([]byte, error) {
	return buffer[:e.length()], readAt(m.file, buffer[:e.length()], e.offset())
}

// DataSize returns how many bytes of the file are blocks.
func (m *Image) DataSize() (bytes int64, err error) {
	for n := range m.Tables() {
		table, err := m.Table(n)
		if err != nil {
			return 0, err
		}
		for _, e := range table {
			bytes += e.length()
		}
	}
	return bytes, nil
}

// encodeTable fills whole clusters. flags are set in the entries that are offsets of clusters.
func encodeTable(entries []Entry, flags uint64) []byte {
	b := make([]byte, ceil(int64(len(entries)), TableBlocks)*Cluster)
	for i, e := range entries {
		v := uint64(e)
		if e.HasData() && !e.compressed() {
			v |= flags
		}
		be.PutUint64(b[8*i:], v)
	}
	return b
}
