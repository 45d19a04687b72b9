package volume

import (
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"quorate/csv"
	"quorate/host/disk"
)

var (
	testSender = csv.UnmapSender{Node: 3, Incarnation: 7}
	fineLimits = disk.UnmapLimits{Granularity: 512}
)

// claimAll claims and releases space until none is left, and returns the ranges.
func claimAll(t *testing.T, v *Volume, limits disk.UnmapLimits) (all []disk.Range) {
	t.Helper()
	for {
		before := v.Usage()
		c, more := v.ClaimForUnmap(testSender, limits, 16<<20)
		if !more {
			return mergeRanges(all)
		}
		if got := v.Usage(); got.Used != before.Used {
			t.Fatalf("usage during a claim = %+v, want %+v", got, before)
		}
		if c != nil {
			all = append(all, c.Ranges...)
			v.ReleaseClaim(c, true)
		}
	}
}

// TestExactlyTheFreeGranulesAreUnmapped fragments a volume, and compares the claims of the sweep and of later
// frees with the bitmap.
func TestExactlyTheFreeGranulesAreUnmapped(t *testing.T) {
	for _, limits := range []disk.UnmapLimits{
		fineLimits, {Granularity: 1 << 20}, {Granularity: 42 << 20, Alignment: 63 * 512}, {Granularity: 100 * 512, Alignment: 512},
	} {
		v, _ := sparseFile(t, 0)
		rnd := rand.New(rand.NewPCG(5, uint64(limits.Granularity)))
		var taken []run
		for range 200 {
			if r := (run{rnd.Uint64N(v.space.total / 2), 1 + rnd.Uint64N(20)}); v.takeAll([]run{r}) {
				taken = append(taken, r)
			}
		}
		v.TrackFreedSpace(true)
		var unmapped []disk.Range
		for _, free := range [][]run{nil, taken[:len(taken)/2], taken[len(taken)/2:]} {
			for _, r := range free {
				v.space.release(r)
			}
			unmapped = mergeRanges(append(unmapped, claimAll(t, v, limits)...))
			want := mergeRanges(v.freeGranules(disk.Range{Length: v.label.Size}, limits))
			if len(want) == 0 || !slices.Equal(unmapped, want) {
				t.Fatalf("%+v: after %d frees the claims cover %v, want %v", limits, len(free), unmapped, want)
			}
			for _, r := range runsCovering(unmapped) {
				if !v.isFree(r) {
					t.Fatalf("%+v: the blocks %v were unmapped, but are in use", limits, r)
				}
			}
		}
		if got := v.SweptPercent(); got != 100 {
			t.Errorf("%+v: SweptPercent = %d, want 100", limits, got)
		}
	}
}

// claimedAndReopened returns a volume whose previous coordinator failed during an UNMAP, and that claim.
// change runs before the failure.
func claimedAndReopened(t *testing.T, change func(v *Volume, ino uint64, c *UnmapClaim)) (*Volume, uint64, *UnmapClaim) {
	t.Helper()
	v, ino := sparseFile(t, 0)
	v.TrackFreedSpace(true)
	c, _ := v.ClaimForUnmap(testSender, fineLimits, 16<<20)
	change(v, ino, c)
	if err := v.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	next, err := Open(t.Context(), v.dev, 2)
	if err != nil {
		t.Fatal(err)
	}
	return next, ino, c
}

func TestClaimOutlastsItsCoordinator(t *testing.T) {
	v, ino, c := claimedAndReopened(t, func(*Volume, uint64, *UnmapClaim) {})
	left := v.AbandonedClaims()
	if len(left) != 1 || left[0].Sender != testSender || !slices.Equal(left[0].runs, c.runs) {
		t.Fatalf("claims after a takeover = %v, want %v", left, c)
	}
	v.TrackFreedSpace(true)
	if next, _ := v.ClaimForUnmap(testSender, fineLimits, 1); next.runs[0].block < c.runs[0].block+c.runs[0].n {
		t.Errorf("the next sweep begins with %v, want it to continue after %v", next.runs, c.runs)
	}
	if _, err := v.Allocate(ino, 0, v.space.total, false); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the volume = %v, want ENOSPC", err)
	}
	for _, e := range v.overlapping(ino, 0, v.space.total) {
		for _, r := range c.runs {
			if e.Phys < r.block+r.n && r.block < e.Phys+uint64(e.N) {
				t.Errorf("the file got %+v, want nothing of the claim %v", e, r)
			}
		}
	}
	if full, more := v.ClaimForUnmap(testSender, fineLimits, 1); full != nil || more {
		t.Errorf("ClaimForUnmap on a full volume = %v, %v; want nothing, since checkpoints need the rest", full, more)
	}
	free := v.space.free
	v.ReleaseClaim(left[0], false)
	if got := v.space.free - free; got != c.blocks() {
		t.Errorf("the release freed %d blocks, want %d", got, c.blocks())
	}
}

// TestClaimThatAnOlderVersionIgnoredIsDropped gives the space of a stored claim to a file.
func TestClaimThatAnOlderVersionIgnoredIsDropped(t *testing.T) {
	v, _, c := claimedAndReopened(t, func(v *Volume, ino uint64, c *UnmapClaim) {
		last := c.runs[len(c.runs)-1]
		v.replace(ino, 0, 1, []Extent{{N: 1, Phys: last.block + last.n - 1}})
	})
	if _, stored := v.tree.get(key(prefixClaim, c.runs[0].block)); stored || len(v.AbandonedClaims()) > 0 {
		t.Errorf("the claim is stored: %v, and %v are loaded; want none", stored, v.AbandonedClaims())
	}
}
