package volume

import "math/bits"

// regionSet is a set of regions, each of regionBlocks blocks.
type regionSet struct {
	words []uint64
	count int
	at    int // the word at which next continues, so that no region waits forever
}

// add adds the regions that overlap r. It does nothing if the set is nil.
func (s *regionSet) add(r run) {
	if s == nil || r.n == 0 {
		return
	}
	last := (r.block + r.n - 1) / regionBlocks
	if missing := int(last/64) + 1 - len(s.words); missing > 0 {
		s.words = append(s.words, make([]uint64, missing)...)
	}
	for region := r.block / regionBlocks; region <= last; region++ {
		if bit := uint64(1) << (region % 64); s.words[region/64]&bit == 0 {
			s.words[region/64] |= bit
			s.count++
		}
	}
}

// next returns a region of the set, or false if the set is empty.
func (s *regionSet) next() (uint64, bool) {
	if s.count == 0 {
		return 0, false
	}
	for s.words[s.at] == 0 {
		s.at = (s.at + 1) % len(s.words)
	}
	return uint64(s.at*64 + bits.TrailingZeros64(s.words[s.at])), true
}

// remove removes the region that next has returned.
func (s *regionSet) remove(region uint64) {
	s.words[region/64] &^= 1 << (region % 64)
	s.count--
	if s.words[s.at]>>(region%64) == 0 {
		s.at = (s.at + 1) % len(s.words)
	}
}
