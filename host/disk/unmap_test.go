package disk

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

var anyUnmap = UnmapLimits{MaxBytes: 1 << 20, MaxRanges: 4, Granularity: 512}

// TestUnmapCommandsKeepTheLimits compares Shrink, Widen and Commands with a model of single bytes.
func TestUnmapCommandsKeepTheLimits(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	bytesOf := func(ranges []Range) (all []int64) {
		for _, r := range ranges {
			for i := range r.Length {
				all = append(all, r.Offset+i)
			}
		}
		return all
	}
	for range 2000 {
		l := UnmapLimits{MaxBytes: 1 + rnd.Int64N(40), MaxRanges: 1 + rnd.IntN(3), Granularity: 1 + rnd.Int64N(9)}
		l.Alignment = rnd.Int64N(l.Granularity)
		var ranges []Range
		for i := range int64(4) {
			r := Range{Offset: i*100 + rnd.Int64N(20), Length: 1 + rnd.Int64N(60)}
			var want []Range
			for at := l.Alignment; at+l.Granularity <= r.Offset+r.Length; at += l.Granularity {
				if at >= r.Offset {
					want = append(want, Range{at, l.Granularity})
				}
			}
			if got := l.Shrink(r); !slices.Equal(bytesOf([]Range{got}), bytesOf(want)) {
				t.Fatalf("%+v: Shrink(%v) = %v, want %v", l, r, got, want)
			}
			if w := l.Widen(r); w.Offset > r.Offset || w.Offset+w.Length < r.Offset+r.Length || w.Offset > 0 && l.Shrink(w) != w {
				t.Fatalf("%+v: Widen(%v) = %v, want whole granules around it", l, r, w)
			}
			ranges = append(ranges, l.Shrink(r))
		}
		commands := l.Commands(ranges)
		for _, c := range commands {
			split := slices.ContainsFunc(c, func(r Range) bool { return l.Shrink(r) != r })
			if len(c) > l.MaxRanges || int64(len(bytesOf(c))) > l.MaxBytes || split && l.MaxBytes >= l.Granularity {
				t.Fatalf("%+v: Commands(%v) has %v, want whole granules within the limits", l, ranges, c)
			}
		}
		if !slices.Equal(bytesOf(slices.Concat(commands...)), bytesOf(ranges)) {
			t.Fatalf("%+v: Commands(%v) = %v, want the same bytes", l, ranges, commands)
		}
	}
}

// TestGuardStopsUnmap uses a target that would execute every UNMAP.
func TestGuardStopsUnmap(t *testing.T) {
	m := NewMemory(1<<20, 512)
	m.Thin(anyUnmap, true)
	a, _ := gate(t, m, "a", 1, WriteExclusiveRegistrantsOnly)
	b, permit := gate(t, m, "b", 2, WriteExclusiveRegistrantsOnly)
	if err := errors.Join(a.WriteAt(t.Context(), make([]byte, 1024), 0), b.Unmap(t.Context(), []Range{{512, 512}})); err != nil {
		t.Fatal(err)
	}
	*permit = errors.New("the lease has expired")
	wantFenced(t, b.Unmap(t.Context(), []Range{{0, 512}}))
	*permit = nil
	if _, err := Fence(t.Context(), a.LUN(), FenceRequest{Own: 1, Victim: 2, Type: WriteExclusiveRegistrantsOnly}); err != nil {
		t.Fatal(err)
	}
	wantFenced(t, b.Unmap(t.Context(), []Range{{0, 512}}))
	if got := m.Mapped(); got != 512 {
		t.Errorf("the LUN holds %d bytes after one permitted and two fenced UNMAPs, want 512", got)
	}
}

func TestUnmapIsTestedWithoutTheKey(t *testing.T) {
	for _, lax := range []bool{false, true} {
		m := NewMemory(1<<20, 512)
		m.Thin(anyUnmap, lax)
		holder, _ := gate(t, m, "a", 1, WriteExclusiveRegistrantsOnly)
		other, _ := gate(t, m, "b", 2, WriteExclusiveRegistrantsOnly)
		if _, err := holder.RefusesUnmapWithoutKey(t.Context()); !errors.Is(err, ErrHolder) {
			t.Errorf("lax %v: the test on the holder = %v, want ErrHolder", lax, err)
		}
		if refuses, err := other.RefusesUnmapWithoutKey(t.Context()); err != nil || refuses == lax {
			t.Errorf("lax %v: RefusesUnmapWithoutKey = %v, %v; want %v", lax, refuses, err, !lax)
		}
		for _, g := range []*Guard{holder, other} {
			if err := g.WriteAt(t.Context(), make([]byte, 512), 0); err != nil {
				t.Errorf("lax %v: a write with key %s after the test = %v, want nil", lax, g.Key(), err)
			}
		}
		if _, err := Fence(t.Context(), holder.LUN(), FenceRequest{Own: 1, Victim: 2, Type: WriteExclusiveRegistrantsOnly}); err != nil {
			t.Fatal(err)
		}
		wantFenced(t, other.WriteAt(t.Context(), make([]byte, 512), 0))
	}
}

// TestPathLostInTheUnmapTestIsNotAFence loses the path while the node's key is not registered.
func TestPathLostInTheUnmapTestIsNotAFence(t *testing.T) {
	m := NewMemory(1<<20, 512)
	m.Thin(anyUnmap, false)
	gate(t, m, "a", 1, WriteExclusiveRegistrantsOnly)
	lost := false
	g, err := NewGuard(NewFaulty(m.Nexus("b"), func(op Op) error {
		if lost = lost || op.Kind == OpUnmap; lost {
			return ErrPathLost
		}
		return nil
	}), GuardOptions{Type: WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
	if err == nil {
		err = g.Admit(t.Context(), 2)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.RefusesUnmapWithoutKey(t.Context()); !errors.Is(err, ErrPathLost) {
		t.Fatalf("the test without a path = %v, want ErrPathLost", err)
	}
	lost = false
	if err := g.WriteAt(t.Context(), make([]byte, 512), 0); err != nil {
		t.Errorf("a write after the path is back = %v, want nil", err)
	}
}
