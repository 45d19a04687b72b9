package client

import (
	"math/rand/v2"
	"slices"
	"testing"

	"quorate/csv/volume"
)

// TestExtentCacheMatchesOneList applies random changes to a cache of many pages and to a single list. Both
// must answer every query alike.
func TestExtentCacheMatchesOneList(t *testing.T) {
	const blocks = 20_000
	rnd := rand.New(rand.NewPCG(1, 2))
	var cache extentCache
	var list segments
	mostPages := 0
	for step := range 30_000 {
		e := volume.Extent{File: rnd.Uint64N(blocks), N: 1 + rnd.Uint32N(4), Phys: rnd.Uint64N(8) << 20, Written: rnd.IntN(8) > 0}
		if step%5000 == 4999 {
			e.N = rnd.Uint32N(blocks / 2) // covers whole pages
		}
		cache.set(e)
		list.set(e)
		mostPages = max(mostPages, len(cache))
		from := cache[rnd.IntN(len(cache))].end() + rnd.Uint64N(8) // near the boundary of a page
		from -= min(from, 6)
		to := from + 1 + rnd.Uint64N(8)
		got, gotOK := cache.get(from, to)
		want, wantOK := list.get(from, to)
		if gotOK != wantOK || gotOK && !slices.Equal(joined(got), joined(want)) {
			t.Fatalf("step %d: get(%d, %d) = %v, %v; want %v, %v", step, from, to, got, gotOK, want, wantOK)
		}
		gotBlock, gotOK := cache.find(from, volume.Extent.Hole)
		if wantBlock, wantOK := list.find(from, volume.Extent.Hole); gotBlock != wantBlock || gotOK != wantOK {
			t.Fatalf("step %d: the first hole from block %d = %d, %v; want %d, %v", step, from, gotBlock, gotOK, wantBlock, wantOK)
		}
		if got, want := cache.writtenBefore(to, 10), list.writtenBefore(to, 10); got != want {
			t.Fatalf("step %d: writtenBefore(%d, 10) = %d, want %d", step, to, got, want)
		}
	}
	if mostPages < 5 {
		t.Errorf("the cache had at most %d pages, want 5 or more", mostPages)
	}
}

func joined(es []volume.Extent) (out segments) {
	for _, e := range es {
		out.set(e)
	}
	return out
}
