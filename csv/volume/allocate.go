package volume

import (
	"fmt"
	"slices"
	"syscall"
)

// Preallocation: how much space a writer gets beyond the blocks that it writes.
const (
	// maxAhead limits the blocks preallocated past the end of a growing file. They are also limited to
	// 1/aheadShare of the free space.
	maxAhead   = (64 << 20) / BlockSize
	aheadShare = 16
	// chunk is an aligned range of a file, in blocks, that is kept contiguous on the LUN where possible.
	chunk = (1 << 20) / BlockSize
	// denseChunk is the number of allocated blocks at which the rest of a chunk is allocated too.
	denseChunk = chunk / 4
)

// Allocate allocates space for every hole in the blocks [from, to) of a file. The space reads as zeros until
// Commit. If ahead is set, the space is for a writer: it is provisional, and more may be preallocated for the
// next writes. Otherwise the whole range is reserved, as fallocate(2) guarantees. If the volume fills up, the
// file keeps the space allocated so far, and the error is ENOSPC.
func (v *Volume) Allocate(ino, from, to uint64, ahead bool) (Inode, error) {
	i, err := v.regular(ino)
	if err != nil {
		return Inode{}, err
	}
	if to > v.maxBlocks() || from >= to {
		return Inode{}, fmt.Errorf("allocate blocks %d to %d of inode %d: %w", from, to, ino, syscall.EFBIG)
	}
	if ahead {
		from, to = v.widen(i, from, to)
	}
	v.space.kept = v.kept() - min(v.kept(), v.replacedBlocks) // a checkpoint in progress is using the reserve
	for _, e := range v.overlapping(ino, from, to) {
		e = e.cut(from, to)
		if err := v.fillHole(&i, from, e.File, ahead); err != nil {
			return i, err
		}
		from = e.end()
		if e.provisional && !ahead {
			e.provisional = false
			v.replace(ino, e.File, e.end(), []Extent{e})
			v.endOp()
		}
	}
	err = v.fillHole(&i, from, to, ahead)
	return i, err
}

// fillHole allocates space for the hole [from, to). Each extent is a separate operation, so that it fits in a
// journal record.
func (v *Volume) fillHole(i *Inode, from, to uint64, provisional bool) error {
	for from < to {
		goal, firstInChunk := v.preferredBlock(*i, from)
		hint := v.space.hint
		r, err := v.space.allocData(min(to-from, 1<<32-1), goal)
		if err != nil {
			return fmt.Errorf("allocate for inode %d: %w", i.Ino, err)
		}
		if firstInChunk { // other files take the chunk's remaining blocks only after the search wraps around
			v.space.hint = min(v.space.hint+chunk-(from+r.n-1)%chunk-1, v.space.total)
		} else if r.block == goal {
			v.space.hint = max(hint, v.space.hint)
		}
		v.replace(i.Ino, from, from+r.n, []Extent{{File: from, N: uint32(r.n), Phys: r.block, provisional: provisional}})
		i.Blocks += r.n
		v.putInode(*i)
		v.endOp()
		from += r.n
	}
	return nil
}

// preferredBlock returns the best location on the LUN for a block of a file: the one that is contiguous with
// the block's chunk or with the preceding block. A chunk thus becomes one extent, in whatever order it is
// written.
func (v *Volume) preferredBlock(i Inode, block uint64) (phys uint64, firstInChunk bool) {
	ino, size := i.Ino, Blocks(i.Size)
	start := block / chunk * chunk
	neighbors := v.overlapping(ino, start, start+chunk)
	if len(neighbors) == 0 && block == start && block > 0 {
		neighbors = v.overlapping(ino, block-1, block)
	}
	for _, e := range slices.Backward(neighbors) {
		if phys := e.Phys + block - e.File; phys < v.space.total && !v.space.used(phys) {
			return phys, false
		}
	}
	if block >= size {
		return v.space.hint, false // small files are packed
	}
	return v.space.hint + block - start, true
}

// widen extends a range to preallocate space for the next writes. A sequential writer gets as many extra
// blocks as are allocated directly before the range. A scattered write gets none, unless its chunk is dense.
func (v *Volume) widen(i Inode, from, to uint64) (uint64, uint64) {
	end := Blocks(i.Size)
	if to > end {
		ahead := min(v.allocatedBefore(i.Ino, from, maxAhead), v.space.free/aheadShare)
		return from, min(to+ahead, v.maxBlocks())
	}
	chunkStart, chunkEnd := from/chunk*chunk, min((to+chunk-1)/chunk*chunk, end)
	var allocated uint64
	for _, e := range v.overlapping(i.Ino, chunkStart, chunkEnd) {
		allocated += uint64(e.cut(chunkStart, chunkEnd).N)
	}
	if allocated >= denseChunk {
		return chunkStart, chunkEnd
	}
	return from, min(to+v.allocatedBefore(i.Ino, from, chunk), chunkEnd)
}

// allocatedBefore counts the allocated blocks directly before a block, up to limit.
func (v *Volume) allocatedBefore(ino, block, limit uint64) uint64 {
	first, start := block-min(block, limit), block
	es := v.overlapping(ino, first, block)
	for n := len(es) - 1; n >= 0 && es[n].end() >= start; n-- {
		start = max(es[n].File, first)
	}
	return block - start
}

// Provisional is a range of a file's blocks, [From, To), that may have provisional space.
type Provisional struct{ From, To uint64 }

// Provisionals returns the files that have provisional space, by their inodes.
func (v *Volume) Provisionals() map[uint64]Provisional {
	found := map[uint64]Provisional{}
	v.tree.scan(prefixExtent, func(k, val []byte) bool {
		if !isExtentKey(k) {
			return false
		}
		if ino, e, err := decodeExtent(k, val); err == nil && e.provisional {
			p, known := found[ino]
			if !known {
				p.From = e.File
			}
			p.To = e.end()
			found[ino] = p
		}
		return true
	})
	return found
}

// MayHaveProvisional reports whether a range of a file may have provisional space. It inspects a limited
// number of extents, so only false is certain.
func (v *Volume) MayHaveProvisional(ino uint64, p Provisional) bool {
	es := v.firstOverlapping(ino, p.From, p.To, stepExtents)
	return len(es) == stepExtents || slices.ContainsFunc(es, func(e Extent) bool { return e.provisional })
}

// FreeProvisional frees the provisional extents that overlap a range of a file. It works in steps: call it
// again with rest until rest is empty. No node may use the file's extents meanwhile.
func (v *Volume) FreeProvisional(ino uint64, p Provisional) (rest Provisional, err error) {
	i, err := v.regular(ino)
	if err != nil {
		return Provisional{}, err
	}
	var freed uint64
	es := v.firstOverlapping(ino, p.From, p.To, v.stepLimit())
	for _, e := range es {
		if e.provisional {
			v.free([]Extent{e}, e.File, e.end(), &freed)
			v.del(key(prefixExtent, ino, e.File))
		}
	}
	if freed > 0 {
		i.Blocks -= freed
		v.putInode(i)
		v.endOp()
	}
	if len(es) == v.stepLimit() && es[len(es)-1].end() < p.To {
		rest = Provisional{From: es[len(es)-1].end(), To: p.To}
	}
	return rest, nil
}
