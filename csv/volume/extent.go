package volume

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"syscall"
)

// Extent maps a range of a file to the LUN. File is the first block in the file, N the length, and Phys the
// first block on the LUN, all in units of BlockSize.
type Extent struct {
	File uint64
	N    uint32
	// Phys is 0 for a hole.
	Phys uint64
	// Written is false if the space is allocated but unwritten, and reads as zeros.
	Written bool
	// provisional marks unwritten space that fallocate did not ask for. It is set only within this package.
	provisional bool
}

// The last byte of an extent's value. Earlier versions read all but stateWritten as stateReserved.
const (
	stateReserved    = 0
	stateWritten     = 1
	stateProvisional = 2
)

// Hole reports whether the extent has no allocated space.
func (e Extent) Hole() bool { return e.Phys == 0 }

func (e Extent) end() uint64 { return e.File + uint64(e.N) }

// cut returns the part of e within [from, to).
func (e Extent) cut(from, to uint64) Extent {
	if from > e.File {
		d := from - e.File
		if !e.Hole() {
			e.Phys += d
		}
		e.File, e.N = from, e.N-uint32(d)
	}
	if e.end() > to {
		e.N = uint32(to - e.File)
	}
	return e
}

// joins reports whether b can be merged into e.
func (e Extent) joins(b Extent) bool {
	return e.Written == b.Written && e.provisional == b.provisional && e.end() == b.File && e.Phys+uint64(e.N) == b.Phys &&
		uint64(e.N)+uint64(b.N) <= math.MaxUint32
}

func (v *Volume) putExtent(ino uint64, e Extent) {
	b := putU32(putU64(make([]byte, 0, 13), e.Phys), e.N)
	switch {
	case e.Written:
		b = append(b, stateWritten)
	case e.provisional:
		b = append(b, stateProvisional)
	default:
		b = append(b, stateReserved)
	}
	v.put(key(prefixExtent, ino, e.File), b)
}

func isExtentKey(k []byte) bool { return len(k) > 0 && k[0] == prefixExtent[0] }

// decodeExtent does without a decoder, because a takeover calls it for every extent.
func decodeExtent(k, val []byte) (ino uint64, e Extent, err error) {
	if len(k) < 17 {
		return 0, e, errCorrupt
	}
	ino, e.File = binary.BigEndian.Uint64(k[1:]), binary.BigEndian.Uint64(k[9:])
	if len(val) < 13 {
		return ino, e, errCorrupt
	}
	e.Phys, e.N = binary.LittleEndian.Uint64(val), binary.LittleEndian.Uint32(val[8:])
	e.Written, e.provisional = val[12] == stateWritten, val[12] == stateProvisional
	if e.N == 0 || e.Phys == 0 || e.File > maxFileBlocks {
		return ino, e, errCorrupt
	}
	return ino, e, nil
}

// extentOf decodes an item if it is an extent of ino.
func extentOf(ino uint64, k, val []byte) (Extent, bool) {
	owner, e, err := decodeExtent(k, val)
	return e, isExtentKey(k) && err == nil && owner == ino
}

// overlapping returns the extents of ino that overlap [from, to), without trimming them.
func (v *Volume) overlapping(ino, from, to uint64) []Extent {
	return v.firstOverlapping(ino, from, to, math.MaxInt)
}

// firstOverlapping is like overlapping, but returns at most limit extents.
func (v *Volume) firstOverlapping(ino, from, to uint64, limit int) []Extent {
	out := v.lastOverlapping(ino, from, from, 1) // the extent that begins before from and contains it
	v.tree.scan(key(prefixExtent, ino, from), func(k, val []byte) bool {
		e, ok := extentOf(ino, k, val)
		if !ok || e.File >= to || len(out) >= limit {
			return false
		}
		out = append(out, e)
		return true
	})
	if len(out) > 0 && out[0].File >= to {
		return nil
	}
	return out
}

// lastOverlapping is like overlapping, but returns only the last limit extents.
func (v *Volume) lastOverlapping(ino, from, to uint64, limit int) []Extent {
	var out []Extent
	v.tree.scanBack(key(prefixExtent, ino, to), func(k, val []byte) bool {
		e, ok := extentOf(ino, k, val)
		if !ok || e.end() <= from {
			return false
		}
		out = append(out, e)
		return len(out) < limit
	})
	slices.Reverse(out)
	return out
}

// HoleEnd returns the first allocated block of a file at or after block, or the maximum number of blocks in a
// file if there is none.
func (v *Volume) HoleEnd(ino, block uint64) uint64 {
	if es := v.firstOverlapping(ino, block, maxFileBlocks, 1); len(es) > 0 {
		return max(block, es[0].File)
	}
	return maxFileBlocks
}

// replace replaces the extents of ino in [from, to) by with, which must be sorted and within that range, and
// merges adjacent extents.
func (v *Volume) replace(ino, from, to uint64, with []Extent) {
	wide := from
	if wide > 0 {
		wide--
	}
	old := v.overlapping(ino, wide, to+1)
	var all []Extent
	for _, e := range old {
		if e.File < from {
			all = append(all, e.cut(e.File, min(from, e.end())))
		}
	}
	all = append(all, with...)
	for _, e := range old {
		if e.end() > to {
			all = append(all, e.cut(max(to, e.File), e.end()))
		}
	}
	var merged []Extent
	for _, e := range all {
		if n := len(merged); n > 0 && merged[n-1].joins(e) {
			merged[n-1].N += e.N
			continue
		}
		merged = append(merged, e)
	}
	keep := make(map[Extent]bool, len(merged))
	for _, e := range merged {
		keep[e] = true
	}
	for _, e := range old {
		if keep[e] {
			delete(keep, e)
			continue
		}
		v.del(key(prefixExtent, ino, e.File))
	}
	for _, e := range merged {
		if keep[e] {
			v.putExtent(ino, e)
		}
	}
}

// MaxMap is the maximum number of extents that Map returns.
const MaxMap = 1024

// Map returns the extents, including holes, that cover the blocks [from, to) of a file. The result starts at
// from and has no gaps, but may end before to if the range has more than MaxMap extents.
func (v *Volume) Map(ino, from, to uint64) ([]Extent, error) {
	if to > maxFileBlocks || from >= to {
		return nil, fmt.Errorf("map blocks %d to %d of inode %d: %w", from, to, ino, syscall.EFBIG)
	}
	var out []Extent
	at := from
	hole := func(end uint64) {
		for at < end {
			n := min(end-at, math.MaxUint32)
			out = append(out, Extent{File: at, N: uint32(n)})
			at += n
		}
	}
	for _, e := range v.firstOverlapping(ino, from, to, MaxMap+1) {
		if len(out) >= MaxMap {
			return out, nil
		}
		e = e.cut(from, to)
		e.provisional = false
		hole(e.File)
		out = append(out, e)
		at = e.end()
	}
	hole(to)
	return out, nil
}
