package vhd

import (
	"cmp"
	"context"
	"io"
	"io/fs"
	"slices"
)

// maxStoredBlocks limits the memory for the check of a file. That is at least 8 TiB of data in the 2 MiB blocks of a checkpoint.
const maxStoredBlocks = 8 << 20

// Chain is a disk: its newest file, and then the parent of each. It is safe for concurrent use.
type Chain []*File

// ReadAt implements io.ReaderAt.
func (c Chain) ReadAt(b []byte, at int64) (int, error) {
	if at < 0 {
		return 0, fs.ErrInvalid
	}
	n := int(max(0, min(int64(len(b)), c[0].Size-at)))
	if err := c.read(b[:n], at); err != nil {
		return 0, err
	} else if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// read returns zeros for what no file has. A parent is smaller than its child if the disk was enlarged.
func (c Chain) read(b []byte, at int64) error {
	if len(c) == 0 || len(b) == 0 || at >= c[0].Size {
		clear(b)
		return nil
	}
	f := c[0]
	end := min(at+int64(len(b)), f.Size)
	clear(b[end-at:])
	done := at
	err := f.table.visit(at/f.blockSize, divideUp(end, f.blockSize), func(index int64, stored block) error {
		from := max(at, index*f.blockSize)
		if err := c[1:].read(b[done-at:from-at], done); err != nil {
			return err
		}
		done = min(end, (index+1)*f.blockSize)
		return c.readBlock(b[from-at:done-at], from, stored)
	})
	if err != nil {
		return err
	}
	return c[1:].read(b[done-at:end-at], done)
}

// readBlock reads a range within one block of the first file.
func (c Chain) readBlock(b []byte, at int64, stored block) error {
	f := c[0]
	start := at % f.blockSize
	if stored.isZero {
		clear(b)
		return nil
	} else if stored.bitmap == 0 {
		return readFull(f.content, b, stored.data+start)
	}
	sector := int64(f.LogicalSector)
	end := start + int64(len(b))
	firstByte := start / sector / 8
	bitmap, err := read(f.content, stored.bitmap+firstByte, divideUp(end, 8*sector)-firstByte)
	isPresent := func(offset int64) bool { return bitmap[offset/sector/8-firstByte]&f.table.mask(offset/sector) != 0 }
	for from := start; from < end && err == nil; {
		present := isPresent(from)
		to := from
		for to < end && isPresent(to) == present {
			to = min(end, (to/sector+1)*sector)
		}
		run := b[from-start : to-start]
		if present {
			err = readFull(f.content, run, stored.data+from)
		} else {
			err = c[1:].read(run, at+from-start)
		}
		from = to
	}
	return err
}

// AddData checks the file's table of blocks, and adds the ranges of the disk for which it has data to a list. It reads none of the data.
// The result is sorted, has no overlaps, and ends at limit.
func (f *File) AddData(ctx context.Context, data []Extent, limit int64) ([]Extent, error) {
	const blocksAtOnce = 1 << 16
	used := slices.Clone(f.structures)
	add := func(index int64, b block) error {
		if b.isZero {
			return nil
		} else if len(used) > maxStoredBlocks {
			return damaged("it has more than %d blocks", maxStoredBlocks)
		}
		at := index * f.blockSize
		length := min(f.blockSize, f.Size-at)
		used = append(used, Extent{b.data, length})
		if b.bitmap != 0 {
			used = append(used, Extent{b.bitmap, divideUp(length, 8*int64(f.LogicalSector))})
		}
		if at < limit {
			data = append(data, Extent{at, min(length, limit-at)})
		}
		return nil
	}
	for first := int64(0); first < f.blocks(); first += blocksAtOnce {
		if err := cmp.Or(ctx.Err(), f.table.visit(first, min(first+blocksAtOnce, f.blocks()), add)); err != nil {
			return nil, err
		}
	}
	return merged(data), f.checkLayout(used)
}

// checkLayout refuses parts that overlap, or are beyond the end of the file ([MS-VHDX], 2.2.3.2 and 2.5.1).
func (f *File) checkLayout(used []Extent) error {
	slices.SortFunc(used, byOffset)
	var end int64
	for _, e := range used {
		if e.Length > 0 && e.Offset < end {
			return damaged("byte %d is used twice", e.Offset)
		}
		end = max(end, e.end())
	}
	if end > f.length {
		return damaged("it has %d bytes instead of at least %d", f.length, end)
	}
	return nil
}

func byOffset(a, b Extent) int { return cmp.Compare(a.Offset, b.Offset) }

func merged(list []Extent) (out []Extent) {
	slices.SortFunc(list, byOffset)
	for _, e := range list {
		if last := len(out) - 1; last >= 0 && e.Offset <= out[last].end() {
			out[last].Length = max(out[last].end(), e.end()) - out[last].Offset
		} else {
			out = append(out, e)
		}
	}
	return out
}
