package record

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"quorate/cluster/api/apipb"
)

// span is the sequence numbers from first to last, inclusive.
type span struct{ first, last uint64 }

// idSet is a set of entries. For each origin it has spans that are sorted, and neither overlap nor touch.
type idSet map[uint64][]span

// Limits of an idSet in a message, as in api.proto.
const (
	maxOrigins = 4096
	maxSpans   = 256
)

func (set idSet) has(origin, sequence uint64) bool {
	spans := set[origin]
	i, _ := slices.BinarySearchFunc(spans, sequence, func(s span, n uint64) int { return cmp.Compare(s.last, n) })
	return i < len(spans) && spans[i].first <= sequence
}

// add reports whether the set has grown.
func (set idSet) add(origin uint64, added span) bool {
	spans := set[origin]
	from, _ := slices.BinarySearchFunc(spans, max(added.first, 1)-1, func(s span, n uint64) int { return cmp.Compare(s.last, n) })
	if from < len(spans) && spans[from].first <= added.first && added.last <= spans[from].last {
		return false
	}
	to := from
	for ; to < len(spans) && spans[to].first <= min(added.last, math.MaxUint64-1)+1; to++ {
		added = span{min(added.first, spans[to].first), max(added.last, spans[to].last)}
	}
	set[origin] = slices.Replace(spans, from, to, added)
	return true
}

// addAll reports whether the set has grown.
func (set idSet) addAll(all []*apipb.RecordRanges) (grown bool) {
	for _, ranges := range all {
		for bounds := range slices.Chunk(ranges.Bounds, 2) {
			if len(bounds) == 2 && bounds[0] <= bounds[1] {
				grown = set.add(ranges.Origin, span{bounds[0], bounds[1]}) || grown
			}
		}
	}
	return grown
}

// closeOldGaps joins the oldest spans of each origin that has too many. The gaps between them are entries that were deleted.
func (set idSet) closeOldGaps() {
	for origin, spans := range set {
		if extra := len(spans) - maxSpans; extra > 0 {
			set.add(origin, span{spans[0].first, spans[extra].last})
		}
	}
}

// ranges returns the newest maxSpans spans of each origin.
func (set idSet) ranges() (all []*apipb.RecordRanges) {
	for _, origin := range slices.Sorted(maps.Keys(set)) {
		ranges, spans := &apipb.RecordRanges{Origin: origin}, set[origin]
		for _, s := range spans[max(0, len(spans)-maxSpans):] {
			ranges.Bounds = append(ranges.Bounds, s.first, s.last)
		}
		all = append(all, ranges)
	}
	return all
}
