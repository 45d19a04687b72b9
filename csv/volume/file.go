package volume

import (
	"fmt"
	"syscall"
)

// Bounds of one operation.
const (
	// stepExtents bounds how many extents one step of Shrink removes.
	stepExtents = 2048
	// File data leaves space free for checkpoints: minKept blocks, plus twice the number of leaves, plus
	// 1/keptShare of the volume. The last part covers the extra extents that scattered writes to allocated
	// space create.
	minKept   = 16
	keptShare = 512
)

// Blocks returns how many blocks hold size bytes.
func Blocks(size int64) uint64 { return uint64(size+BlockSize-1) / BlockSize }

// maxBlocks returns the length of the longest file in this volume's version, in blocks.
func (v *Volume) maxBlocks() uint64 {
	_, size := v.label.limits()
	return Blocks(size)
}

func (v *Volume) regular(ino uint64) (Inode, error) {
	i, err := v.Stat(ino)
	if err != nil {
		return Inode{}, err
	}
	if i.IsDir() {
		return Inode{}, fmt.Errorf("inode %d is a directory: %w", ino, syscall.EISDIR)
	}
	if !i.IsRegular() {
		return Inode{}, fmt.Errorf("inode %d is not a regular file: %w", ino, syscall.EINVAL)
	}
	return i, nil
}

// kept returns the number of blocks that are reserved for metadata.
func (v *Volume) kept() uint64 {
	return minKept + 2*uint64(len(v.tree.leaves)) + v.space.total/keptShare
}

// Commit records a client's writes: the given extents now hold data, and the file is at least size bytes long
// (0 keeps the size). It returns ESTALE, and changes nothing, if an extent is no longer mapped where the
// client wrote it. The data is made durable before the journal record that exposes it.
func (v *Volume) Commit(ino uint64, written []Extent, size, mtime int64) (Inode, error) {
	i, err := v.regular(ino)
	if err != nil {
		return Inode{}, err
	}
	if size > int64(v.maxBlocks())*BlockSize {
		return Inode{}, fmt.Errorf("inode %d with %d bytes: %w", ino, size, syscall.EFBIG)
	}
	for _, w := range written {
		if w.N == 0 || w.Hole() || w.File > maxFileBlocks || !v.maps(ino, w) {
			return Inode{}, fmt.Errorf("blocks %d+%d of inode %d are not where they were written: %w", w.File, w.N, ino, syscall.ESTALE)
		}
	}
	defer v.endOp()
	for _, w := range written {
		w.Written = true
		v.replace(ino, w.File, w.end(), []Extent{w})
	}
	v.ordered = v.ordered || len(written) > 0 || size > i.Size
	i.Size = max(i.Size, size)
	i.Mtime, i.Ctime = mtime, mtime
	v.putInode(i)
	return i, nil
}

// maps reports whether all of w is mapped to the location that w gives, written or not.
func (v *Volume) maps(ino uint64, w Extent) bool {
	at := w.File
	for _, e := range v.overlapping(ino, w.File, w.end()) {
		c := e.cut(w.File, w.end())
		if c.File != at || c.Phys != w.Phys+(c.File-w.File) {
			return false
		}
		at = c.end()
	}
	return at == w.end()
}

// Grow extends a file to size bytes. The caller must have zeroed the rest of the old last block.
func (v *Volume) Grow(ino uint64, size, now int64) (Inode, error) {
	return v.Commit(ino, nil, size, now)
}

// Shrink truncates a file to size bytes, in steps that each leave a consistent file. Call it until done is
// true. No node may use the file's extents meanwhile.
func (v *Volume) Shrink(ino uint64, size, now int64) (i Inode, done bool, err error) {
	if i, err = v.regular(ino); err != nil {
		return Inode{}, false, err
	}
	if size < 0 || size > i.Size {
		return Inode{}, false, fmt.Errorf("shrink inode %d from %d to %d bytes: %w", ino, i.Size, size, syscall.EINVAL)
	}
	defer v.endOp()
	freed, from, done := v.freeFrom(ino, Blocks(size))
	i.Blocks -= freed
	i.Size = size
	if !done {
		i.Size = max(size, int64(from)*BlockSize)
	}
	i.Mtime, i.Ctime = now, now
	v.putInode(i)
	return i, done, nil
}

// freeFrom frees the blocks of ino from block first on, working backwards from the end, at most stepExtents
// extents at a time. from is the first block that is now free.
func (v *Volume) freeFrom(ino, first uint64) (freed, from uint64, done bool) {
	all := v.lastOverlapping(ino, first, maxFileBlocks+1, v.stepLimit()+1)
	from, done = first, true
	if limit := v.stepLimit(); len(all) > limit {
		all, done = all[len(all)-limit:], false
		from = all[0].File
	}
	if len(all) == 0 {
		return 0, from, done
	}
	v.free(all, from, all[len(all)-1].end(), &freed)
	v.replace(ino, from, all[len(all)-1].end(), nil)
	return freed, from, done
}

func (v *Volume) free(es []Extent, from, to uint64, count *uint64) {
	for _, e := range es {
		e = e.cut(from, to)
		v.freed = append(v.freed, run{e.Phys, uint64(e.N)})
		*count += uint64(e.N)
	}
}

// stepLimit returns how many extents one operation may remove and still fit in a journal record.
func (v *Volume) stepLimit() int { return min(stepExtents, v.maxRecord()/128) }

// Punch makes holes of whole blocks [from, to) of a file, in steps like Shrink.
// With keep the space stays allocated and reads as zeros.
func (v *Volume) Punch(ino, from, to uint64, keep bool, now int64) (i Inode, done bool, err error) {
	if i, err = v.regular(ino); err != nil {
		return Inode{}, false, err
	}
	if to > maxFileBlocks || from >= to {
		return i, true, nil
	}
	defer v.endOp()
	done = true
	if keep {
		v.markUnwritten(ino, from, to)
	} else {
		es := v.lastOverlapping(ino, from, to, v.stepLimit()+1)
		if len(es) > v.stepLimit() {
			es, done = es[1:], false
			from = es[0].File
		}
		var freed uint64
		v.free(es, from, to, &freed)
		i.Blocks -= freed
		v.replace(ino, from, to, nil)
	}
	i.Mtime, i.Ctime = now, now
	v.putInode(i)
	return i, done, nil
}

// markUnwritten makes the allocated blocks in [from, to) read as zeros. The extents remain, so a repeated
// call could not tell how far this one got: it does all steps, and leaves the last operation open.
func (v *Volume) markUnwritten(ino, from, to uint64) {
	for {
		es := v.firstOverlapping(ino, from, to, v.stepLimit())
		if len(es) == 0 {
			return
		}
		for n, e := range es {
			e.Written, e.provisional = false, false
			es[n] = e.cut(from, to)
		}
		end := es[len(es)-1].end()
		v.replace(ino, from, end, es)
		if from = end; from == to || len(es) < v.stepLimit() {
			return
		}
		v.endOp()
	}
}
