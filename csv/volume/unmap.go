package volume

import (
	"cmp"
	"slices"
	"strings"

	"quorate/csv"
	"quorate/host/disk"
)

const (
	// prefixClaim begins the key of an UnmapClaim, which continues with the claim's first block.
	prefixClaim = "u"
	// keySweep holds the region at which the last sweep stopped, so that a sweep of a large volume makes
	// progress although its coordinator changes.
	keySweep = "m-unmap-sweep"
	// regionBlocks is the unit in which freed space is tracked: 4 MiB, so 2 MiB of memory for 64 TiB.
	regionBlocks = 64
	// A claim ends after claimRanges ranges, or after searchBlocks blocks were examined.
	claimRanges  = 64
	searchBlocks = 1 << 20
)

// UnmapClaim is free space that is withheld from files and metadata, because an UNMAP of it may be in
// progress. It is part of the volume's metadata, so it outlasts its coordinator.
type UnmapClaim struct {
	Sender csv.UnmapSender
	// Ranges are the whole granules to unmap. They are unknown for a claim that was read from the LUN.
	Ranges []disk.Range
	runs   []run
}

// Bytes returns the size of the space that the claim withholds.
func (c *UnmapClaim) Bytes() int64 { return int64(c.blocks()) * BlockSize }

func (c *UnmapClaim) blocks() (n uint64) {
	for _, r := range c.runs {
		n += r.n
	}
	return n
}

func (c *UnmapClaim) encode() []byte {
	b := append(putU64(putU64(nil, uint64(c.Sender.Node)), c.Sender.Incarnation), 0)
	if c.Sender.Fenceable {
		b[len(b)-1] = 1
	}
	for _, r := range c.runs {
		b = putU64(putU64(b, r.block), r.n)
	}
	return b
}

func decodeClaim(val []byte) (*UnmapClaim, bool) {
	d := &decoder{b: val}
	c := &UnmapClaim{Sender: csv.UnmapSender{Node: csv.NodeID(d.u64()), Incarnation: d.u64(), Fenceable: d.u8() == 1}}
	for d.err == nil && len(d.b) > 0 {
		c.runs = append(c.runs, run{d.u64(), d.u64()})
	}
	return c, d.err == nil && len(c.runs) > 0
}

// unmapping is the state of returning free space to the SAN.
type unmapping struct {
	claims []*UnmapClaim
	// active is the claim whose commands this coordinator is sending, or nil. Its space is reported as free.
	active *UnmapClaim
	// A sweep visits every region once, because it is not known which free space the SAN still holds. sweep
	// is its next region, and unswept the number of regions that remain.
	sweep, unswept uint64
}

func (u *unmapping) activeBlocks() uint64 {
	if u.active == nil {
		return 0
	}
	return u.active.blocks()
}

// loadClaims marks the space of the stored claims as used. It deletes a claim whose space is in use: a
// version that knows no claims has coordinated the volume since.
func (v *Volume) loadClaims() {
	var obsolete []string
	v.tree.ascend(prefixClaim, func(k string, val []byte) bool {
		if !strings.HasPrefix(k, prefixClaim) {
			return false
		}
		if c, ok := decodeClaim(val); ok && k == key(prefixClaim, c.runs[0].block) && v.takeAll(c.runs) {
			v.unmap.claims = append(v.unmap.claims, c)
		} else {
			obsolete = append(obsolete, k)
		}
		return true
	})
	for _, k := range obsolete {
		v.del(k)
		v.endOp()
	}
}

// takeAll marks all runs as used, or none of them.
func (v *Volume) takeAll(runs []run) bool {
	for i, r := range runs {
		if !v.isFree(r) {
			for _, taken := range runs[:i] {
				v.space.release(taken)
			}
			return false
		}
		v.space.mustTake(r)
	}
	return true
}

func (v *Volume) isFree(r run) bool {
	return r.n > 0 && r.block < v.space.total && r.n <= v.space.total-r.block && v.space.endOfFree(r.block, r.block+r.n) == r.block+r.n
}

func (v *Volume) regions() uint64 { return (v.space.total + regionBlocks - 1) / regionBlocks }

// TrackFreedSpace starts or stops collecting the space for ClaimForUnmap. A start begins a sweep of all free
// space.
func (v *Volume) TrackFreedSpace(on bool) {
	switch {
	case !on:
		v.space.freed, v.unmap.unswept = nil, 0
	case v.space.freed == nil:
		v.space.freed, v.unmap.unswept = &regionSet{}, v.regions()
		if val, ok := v.tree.get(keySweep); ok {
			v.unmap.sweep = (&decoder{b: val}).u64() % v.regions()
		}
	}
}

// SweptPercent returns how much of the volume the sweep has visited.
func (v *Volume) SweptPercent() int {
	return 100 - int((v.unmap.unswept*100+v.regions()-1)/v.regions())
}

// ClaimForUnmap claims free space that the SAN may still hold, about the given number of bytes at most.
// Recently freed space comes before the sweep. The claim must be durable before the first UNMAP is sent, and
// must end with ReleaseClaim or AbandonClaim before the next call. It is nil if no space was found; more then
// reports whether another call may find some at once.
func (v *Volume) ClaimForUnmap(sender csv.UnmapSender, limits disk.UnmapLimits, bytes int64) (c *UnmapClaim, more bool) {
	if v.space.freed == nil || v.space.free <= v.kept() {
		return nil, false
	}
	spare := int64(v.space.free-v.kept()) * BlockSize // the space for checkpoints stays free
	sweep := v.unmap.sweep
	var ranges []disk.Range
	var found, searched int64
	for found < min(bytes, spare/2) && len(ranges) < claimRanges && searched < searchBlocks*BlockSize {
		region, wasFreed := v.space.freed.next()
		if !wasFreed {
			region = v.unmap.sweep
			if v.unmap.unswept == 0 {
				break
			}
		}
		area := limits.Widen(disk.Range{Offset: int64(region) * regionBlocks * BlockSize, Length: regionBlocks * BlockSize})
		next := mergeRanges(append(v.freeGranules(area, limits), ranges...))
		size := (&UnmapClaim{runs: runsCovering(next)}).Bytes()
		if size > spare {
			break
		}
		ranges = next
		found = size
		searched = searched + area.Length
		if wasFreed {
			v.space.freed.remove(region)
		} else {
			v.unmap.sweep, v.unmap.unswept = (region+1)%v.regions(), v.unmap.unswept-1
		}
	}
	if len(ranges) == 0 {
		return nil, searched >= searchBlocks*BlockSize
	}
	c = &UnmapClaim{Sender: sender, Ranges: ranges, runs: runsCovering(ranges)}
	for _, r := range c.runs {
		v.space.mustTake(r)
	}
	v.unmap.claims, v.unmap.active = append(v.unmap.claims, c), c
	v.put(key(prefixClaim, c.runs[0].block), c.encode())
	if v.unmap.sweep != sweep {
		v.put(keySweep, putU64(nil, v.unmap.sweep))
	}
	v.endOp()
	return c, true
}

// freeGranules returns the granules within an area that consist of free blocks only.
func (v *Volume) freeGranules(area disk.Range, limits disk.UnmapLimits) (found []disk.Range) {
	end := min(Blocks(area.Offset+area.Length), v.space.total)
	for b := uint64(area.Offset / BlockSize); b < end; b++ {
		first := b
		b = v.space.endOfFree(b, end)
		if r := limits.Shrink(disk.Range{Offset: int64(first) * BlockSize, Length: int64(b-first) * BlockSize}); r.Length > 0 {
			found = append(found, r)
		}
	}
	return found
}

// mergeRanges sorts ranges in place, and joins those that overlap or touch.
func mergeRanges(ranges []disk.Range) []disk.Range {
	slices.SortFunc(ranges, func(a, b disk.Range) int { return cmp.Compare(a.Offset, b.Offset) })
	merged := ranges[:0]
	for _, r := range ranges {
		if n := len(merged) - 1; n >= 0 && r.Offset <= merged[n].Offset+merged[n].Length {
			merged[n].Length = max(merged[n].Length, r.Offset+r.Length-merged[n].Offset)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// runsCovering returns the blocks that sorted ranges touch.
func runsCovering(ranges []disk.Range) (runs []run) {
	for _, r := range ranges {
		first, end := uint64(r.Offset/BlockSize), Blocks(r.Offset+r.Length)
		if n := len(runs) - 1; n >= 0 && first <= runs[n].block+runs[n].n {
			runs[n].n = end - runs[n].block
		} else {
			runs = append(runs, run{first, end - first})
		}
	}
	return runs
}

// AbandonClaim records that the outcome of the current claim's commands is unknown. Its space stays withheld.
func (v *Volume) AbandonClaim() { v.unmap.active = nil }

// AbandonedClaims returns the claims of earlier coordinators, and those that this one has abandoned.
func (v *Volume) AbandonedClaims() []*UnmapClaim {
	return slices.DeleteFunc(slices.Clone(v.unmap.claims), func(c *UnmapClaim) bool { return c == v.unmap.active })
}

// ReleaseClaim frees the space of a claim whose commands can no longer take effect. Unless unmapped is set,
// the space will be claimed again. It can be allocated at once, since the journal records the release before
// any such allocation.
func (v *Volume) ReleaseClaim(c *UnmapClaim, unmapped bool) {
	if v.unmap.active == c {
		v.unmap.active = nil
	}
	v.unmap.claims = slices.DeleteFunc(v.unmap.claims, func(other *UnmapClaim) bool { return other == c })
	v.del(key(prefixClaim, c.runs[0].block))
	v.endOp()
	tracked := v.space.freed
	if unmapped {
		v.space.freed = nil
	}
	for _, r := range c.runs {
		v.space.release(r)
	}
	v.space.freed = tracked
}
