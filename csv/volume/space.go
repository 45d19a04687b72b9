package volume

import (
	"fmt"
	"math/bits"
	"syscall"
)

// run is a range of blocks on the LUN.
type run struct{ block, n uint64 }

// space is the bitmap of the blocks in use.
type space struct {
	bits  []uint64
	total uint64 // blocks of the LUN
	free  uint64
	fixed uint64 // blocks of labels, roots and journal
	// kept is the number of blocks that are reserved for checkpoints, and unavailable for file data.
	kept uint64
	hint uint64 // where the last search ended
	// freed collects the regions in which blocks were released. It is nil unless space is returned to the SAN.
	freed *regionSet
}

func newSpace(l Label) *space {
	total := uint64(l.Size / BlockSize)
	s := &space{bits: make([]uint64, (total+63)/64), total: total, free: total}
	head := uint64((reserve + l.Journal + BlockSize - 1) / BlockSize)
	tail := uint64(tailOffset(l.Size) / BlockSize)
	s.mustTake(run{0, head})
	s.mustTake(run{tail, total - tail})
	s.fixed = total - s.free
	s.hint = head
	return s
}

// mustTake is for ranges that are free by construction.
func (s *space) mustTake(r run) {
	if err := s.take(r); err != nil {
		panic(err)
	}
}

func (s *space) used(b uint64) bool { return s.bits[b/64]&(1<<(b%64)) != 0 }

// wordMask returns the bits of the blocks [from, to) that are in the same word of the bitmap as from, and the
// first block after them.
func wordMask(from, to uint64) (mask, next uint64) {
	next = min(to, (from/64+1)*64)
	return ^uint64(0) >> (64 - (next - from)) << (from % 64), next
}

// take marks a range as used. It fails if part of the range is already used.
func (s *space) take(r run) error {
	if r.n == 0 || r.block >= s.total || r.n > s.total-r.block {
		return fmt.Errorf("blocks %d+%d are outside the volume: %w", r.block, r.n, errCorrupt)
	}
	for b, end := r.block, r.block+r.n; b < end; {
		mask, next := wordMask(b, end)
		if twice := s.bits[b/64] & mask; twice != 0 {
			return fmt.Errorf("block %d is used twice: %w", b/64*64+uint64(bits.TrailingZeros64(twice)), errCorrupt)
		}
		s.bits[b/64] |= mask
		b = next
	}
	s.free -= r.n
	return nil
}

func (s *space) release(r run) {
	s.freed.add(r)
	for b, end := r.block, r.block+r.n; b < end; {
		mask, next := wordMask(b, end)
		s.free += uint64(bits.OnesCount64(s.bits[b/64] & mask))
		s.bits[b/64] &^= mask
		b = next
	}
}

// allocData is like alloc, but leaves the space reserved for metadata free.
func (s *space) allocData(n, goal uint64) (run, error) {
	if s.free <= s.kept {
		return run{}, fmt.Errorf("the volume is full: %w", syscall.ENOSPC)
	}
	return s.alloc(min(n, s.free-s.kept), goal)
}

// alloc takes up to n blocks in one run, at goal if that is free, else at the
// next free place. It returns ENOSPC when nothing is free.
func (s *space) alloc(n, goal uint64) (run, error) {
	if s.free == 0 || n == 0 {
		return run{}, fmt.Errorf("the volume is full: %w", syscall.ENOSPC)
	}
	if goal == 0 || goal >= s.total {
		goal = s.hint
	}
	start, ok := s.nextFree(goal, s.total)
	if !ok {
		if start, ok = s.nextFree(0, goal); !ok {
			return run{}, fmt.Errorf("the volume is full: %w", syscall.ENOSPC)
		}
	}
	end := s.endOfFree(start, start+min(n, s.total-start))
	r := run{start, end - start}
	s.mustTake(r)
	s.hint = end
	return r, nil
}

// endOfFree returns the first used block in [from, to), or to.
func (s *space) endOfFree(from, to uint64) uint64 {
	for b := from; b < to; {
		mask, next := wordMask(b, to)
		if used := s.bits[b/64] & mask; used != 0 {
			return b/64*64 + uint64(bits.TrailingZeros64(used))
		}
		b = next
	}
	return to
}

func (s *space) nextFree(from, to uint64) (uint64, bool) {
	for b := from; b < to; {
		w := ^s.bits[b/64] >> (b % 64)
		if w == 0 {
			b = (b/64 + 1) * 64
			continue
		}
		b += uint64(bits.TrailingZeros64(w))
		return b, b < to
	}
	return 0, false
}
