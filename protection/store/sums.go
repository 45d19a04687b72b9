package store

import (
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"
	"os"

	"quorate/protection"
	"quorate/protection/store/qcow2"
)

const (
	blockSize = protection.BlockSize
	// windowBlocks is how many blocks are looked up at once, so that the memory for a disk does not
	// depend on its size.
	windowBlocks = qcow2.TableBlocks
	// recordSize is the size of one record (block number and checksum) in a checksum file, in bytes.
	recordSize = 8 + sha256.Size
)

// sum is the checksum of a block. An all-zero block has zeroSum.
type sum [sha256.Size]byte

var (
	zeroSum   sum
	zeroBlock [blockSize]byte
)

// sumOf returns a block's checksum. It is keyed for an encrypted restore point, so that a reader of the
// target cannot test guesses.
func sumOf(key, block []byte) sum {
	switch {
	case bytes.Equal(block, zeroBlock[:]):
		return zeroSum
	case key == nil:
		return sha256.Sum256(block)
	}
	h := hmac.New(sha256.New, key)
	h.Write(block)
	return sum(h.Sum(nil))
}

// windows is how many windows a disk of that size has.
func windows(size int64) int64 { return qcow2.Header{Size: size}.Tables() }

// sumsWriter writes a file of checksums: records in ascending order, then their SHA-256.
type sumsWriter struct {
	out  io.Writer
	hash hash.Hash
}

func newSumsWriter(out io.Writer) *sumsWriter { return &sumsWriter{out, sha256.New()} }

func (w *sumsWriter) put(block int64, s sum) error {
	record := append(binary.BigEndian.AppendUint64(make([]byte, 0, recordSize), uint64(block)), s[:]...)
	w.hash.Write(record)
	_, err := w.out.Write(record)
	return err
}

func (w *sumsWriter) finish() error {
	_, err := w.out.Write(w.hash.Sum(nil))
	return err
}

// sumsFile holds the checksums of the blocks that one restore point has stored.
type sumsFile struct {
	file io.ReaderAt
	// windows holds the file positions of each window's records.
	windows map[int64]protection.Extent
}

var errSums = errors.New("it does not match its checksum")

// scanSums checks a whole file first: with a record missing, a changed block could count as unchanged.
func scanSums(file io.ReaderAt, length int64, step func() error) (sumsFile, error) {
	s := sumsFile{file, map[int64]protection.Extent{}}
	if length%recordSize != sha256.Size {
		return s, errSums
	}
	in, h := bufio.NewReaderSize(io.NewSectionReader(file, 0, length), int(min(length, writeBuffer))), sha256.New()
	record, last := make([]byte, recordSize), int64(-1)
	for at := int64(0); at < length-sha256.Size; at += recordSize {
		if _, err := io.ReadFull(in, record); err != nil {
			return s, err
		}
		h.Write(record)
		block := int64(binary.BigEndian.Uint64(record))
		if block <= last || block >= protection.MaxDiskSize/blockSize {
			return s, errSums
		}
		last = block
		w, known := s.windows[block/windowBlocks]
		if !known {
			if err := step(); err != nil {
				return s, err
			}
			w.Offset = at
		}
		w.Length += recordSize
		s.windows[block/windowBlocks] = w
	}
	if _, err := io.ReadFull(in, record[:sha256.Size]); err != nil {
		return s, err
	}
	if !bytes.Equal(record[:sha256.Size], h.Sum(nil)) {
		return s, errSums
	}
	return s, nil
}

// sums holds the checksums of a disk from a restore point and its parents, newest first.
type sums []sumsFile

// window is the checksums of windowBlocks blocks. Without any record it is nil.
type window struct {
	sums     [windowBlocks]sum
	recorded [windowBlocks]bool
}

func (w *window) of(block int64) sum {
	if w == nil {
		return zeroSum
	}
	return w.sums[block%windowBlocks]
}

func (all sums) window(n int64) (w *window, err error) {
	for _, s := range all {
		at, has := s.windows[n]
		if !has {
			continue
		}
		b := make([]byte, at.Length)
		if _, err := s.file.ReadAt(b, at.Offset); err != nil {
			return nil, err
		}
		if w == nil {
			w = new(window)
		}
		for ; len(b) > 0; b = b[recordSize:] {
			if i := binary.BigEndian.Uint64(b) % windowBlocks; !w.recorded[i] {
				w.sums[i], w.recorded[i] = sum(b[8:recordSize]), true
			}
		}
	}
	return w, nil
}

// differences returns where two disks differ, up to a size. Against no checksums, that is the data.
func (all sums) differences(j *job, other sums, size int64) (list []protection.Extent, err error) {
	for n := range windows(size) {
		a, errA := all.window(n)
		b, errB := other.window(n)
		if err := errors.Join(errA, errB); err != nil {
			return nil, err
		}
		if a == nil && b == nil {
			continue
		}
		for block := n * windowBlocks; block < (n+1)*windowBlocks && block*blockSize < size; block++ {
			if a.of(block) != b.of(block) {
				list = protection.AppendExtent(list, protection.Extent{Offset: block * blockSize, Length: min(blockSize, size-block*blockSize)})
			}
		}
		if err := j.step(); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// openFiles are files that are closed together.
type openFiles []*os.File

// Close unlocks and closes them; none was written.
func (o *openFiles) Close() error {
	for _, f := range *o {
		release(f)
	}
	*o = nil
	return nil
}
