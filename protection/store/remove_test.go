package store_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"quorate/protection/store"
	"quorate/test/kit/skip"
)

// chain writes four restore points; the disk grows before the last one.
func (g *target) chain() {
	g.backUp("a")
	g.compress, g.compressible = true, true
	g.write(0, 1, 500, 30000)
	g.trim(0, 2, 8192)
	g.backUp("b")
	g.write(0, 2, 501)
	g.write(1, 8)
	g.backUp("c")
	g.disks[0].size *= 2
	g.write(0, 60000)
	g.backUp("d")
}

// TestRemoveIsSafeAtAnyCrash also removes another restore point after the crash, before the first merge has
// finished.
func TestRemoveIsSafeAtAnyCrash(t *testing.T) {
	base := newTarget(t)
	base.chain()
	for gone, next := range map[string]string{"a": "b", "c": "b"} {
		t.Run(gone, func(t *testing.T) {
			t.Parallel()
			own := *base
			own.t = t
			g := own.copied()
			crashes := g.crashesOf(func() { must(t, g.Remove(t.Context(), name, gone)) })
			want := slices.DeleteFunc([]string{"a", "b", "c", "d"}, func(id string) bool { return id == gone || id == next })
			for _, c := range crashes {
				for _, id := range c.ids() {
					must(t, c.Verify(t.Context(), c.reading(id)))
				}
				c.qemuRestores("d")
				must(t, c.Remove(t.Context(), name, gone, next))
				c.restores("d")
				if !slices.Equal(c.folders(), want) {
					t.Fatalf("the target has %v, want %v", c.folders(), want)
				}
				os.RemoveAll(c.dir)
			}
			g.allRestore()
			if len(crashes) < 12 {
				t.Errorf("%d crashes were tried, want at least 12", len(crashes))
			}
		})
	}
}

func TestRandomHistoriesRestore(t *testing.T) {
	for seed := range uint64(3) {
		g, r := newTarget(t), rand.New(rand.NewPCG(seed, 0))
		for i := range 25 {
			g.compressible, g.compress = seed > 0, seed > 0 && r.IntN(4) > 0
			for range r.IntN(12) {
				n := r.Int64N(4)*8190 + r.Int64N(8)
				if r.IntN(3) == 0 {
					g.trim(0, n)
				} else {
					g.write(0, n)
				}
			}
			switch r.IntN(6) {
			case 0:
				g.crash()
			case 1:
				g.disks[0].size += 300 << 20
			}
			g.backUp(fmt.Sprint("p", i))
			if ids := g.ids(); len(ids) > 5 {
				must(t, g.Remove(t.Context(), name, ids[r.IntN(len(ids))], ids[r.IntN(2)]))
			}
		}
		g.allRestore()
		if len(g.folders()) != len(g.ids()) {
			t.Errorf("seed %d: the restore points %v have the directories %v, want one each", seed, g.ids(), g.folders())
		}
	}
}

// TestOldestPointDoesNotGrow checks that a merge reuses the space of trimmed blocks.
func TestOldestPointDoesNotGrow(t *testing.T) {
	g := newTarget(t)
	first := g.backUp("p0").Disks[0].Stored
	for i := range int64(10) {
		g.trim(0, 100+i)
		g.write(0, 101+i, 1)
		g.backUp(fmt.Sprint("p", i+1))
		must(t, g.Remove(t.Context(), name, fmt.Sprint("p", i)))
	}
	if p, err := g.Point(t.Context(), name, "p10"); err != nil || p.Incremental() || p.Disks[0].Stored > first+block {
		t.Errorf("the first restore point had %d bytes, and after the merges Point = %+v, %v; want a full one at most one block larger",
			first, p.Disks, err)
	}
	g.allRestore()
}

func TestCompressedPointStaysSmallThroughMerges(t *testing.T) {
	const blocks = 400
	g, r := newTarget(t), rand.New(rand.NewPCG(1, 0))
	g.compress, g.compressible = true, true
	for n := range int64(blocks) {
		g.write(0, n)
	}
	first := g.backUp("p0").Disks[0].Stored
	if first > blocks*block*6/10 {
		t.Errorf("%d blocks that are half zeros take %d bytes", blocks, first)
	}
	for i := range 16 {
		for range blocks / 4 {
			g.write(0, r.Int64N(blocks))
		}
		id := g.backUp(fmt.Sprint("p", i+1)).ID
		must(t, g.Remove(t.Context(), name, fmt.Sprint("p", i)))
		if p, err := g.Point(t.Context(), name, id); err != nil || p.Disks[0].Stored > first*21/10 {
			t.Errorf("the first restore point had %d bytes, and after %d merges Point = %+v, %v", first, i+1, p.Disks, err)
		}
	}
	g.allRestore()
}

func TestFullPointFollowsIncrementsThatWereMerged(t *testing.T) {
	g := newTarget(t)
	for i := range 5 {
		r := g.request(fmt.Sprint("p", i))
		r.FullAfter = 2
		if p, err := g.Write(t.Context(), r, g.source(r.ID)); err != nil || p.Incremental() != (i%3 != 0) {
			t.Errorf("Write of restore point %d = %+v, %v; want incremental = %v", i, p.Disks, err, i%3 != 0)
		}
		must(t, g.Remove(t.Context(), name, fmt.Sprint("p", i-1)))
	}
}

func TestPointWithTwoChildrenIsMergedIntoBoth(t *testing.T) {
	g := newTarget(t)
	g.backUp("a")
	other := g.copied()
	g.write(0, 1)
	g.backUp("b")
	g.write(0, 2)
	other.backUp("c")
	must(t, os.Rename(other.path("c"), g.path("c")))
	must(t, g.Remove(t.Context(), name, "a"))
	g.allRestore()
	if !slices.Equal(g.folders(), []string{"b", "c"}) {
		t.Errorf("directories after Remove(a) = %v, want [b c]", g.folders())
	}
}

// TestNoPointLosesItsParent removes the parent at each step of a Write.
func TestNoPointLosesItsParent(t *testing.T) {
	base := newTarget(t)
	base.backUp("a")
	for at := 1; ; at += 2 {
		g, steps := base.copied(), 0
		g.OnStep(func() {
			if steps++; steps == at {
				if err := store.New(store.Options{Dir: g.dir}).Remove(t.Context(), name, "a"); err != nil {
					t.Error(err)
				}
			}
		})
		_, err := g.Write(t.Context(), g.request("b"), g.source("b"))
		g.OnStep(nil)
		if steps < at {
			break
		}
		if !errors.Is(err, store.ErrSuperseded) || len(g.ids()) > 0 {
			t.Fatalf("parent removed at step %d: Write = %v, leaving %v; want ErrSuperseded and no restore points", at, err, g.ids())
		}
	}
}

func TestOneNodeRemovesAtATime(t *testing.T) {
	g := newTarget(t)
	g.chain()
	var other error
	g.OnStep(func() { other = store.New(store.Options{Dir: g.dir}).Remove(t.Context(), name, "b") })
	must(t, g.Remove(t.Context(), name, "a"))
	if !errors.Is(other, store.ErrBusy) {
		t.Errorf("concurrent Remove = %v, want ErrBusy", other)
	}
}

func TestUnreadablePointKeepsWhatItMayNeed(t *testing.T) {
	g := newTarget(t)
	g.chain()
	must(t, os.Truncate(g.path("d", "index.json"), 9))
	if points, err := g.List(t.Context(), name); len(points) != 3 || !errors.Is(err, store.ErrDamaged) {
		t.Errorf("List with a damaged index = %d restore points, %v; want 3 and ErrDamaged", len(points), err)
	}
	if err := g.Remove(t.Context(), name, "c"); !errors.Is(err, store.ErrDamaged) || len(g.folders()) != 4 {
		t.Errorf("Remove(c) while d is unreadable = %v, leaving %v; want ErrDamaged and 4 directories", err, g.folders())
	}
	must(t, g.Remove(t.Context(), name, "d"))
	if !slices.Equal(g.folders(), []string{"a", "b"}) {
		t.Errorf("directories after Remove(d) = %v, want [a b]", g.folders())
	}
}

func TestHeldPointIsNeitherRemovedNorChanged(t *testing.T) {
	g := newTarget(t)
	g.backUp("a")
	r := g.request("b")
	r.HoldUntil = time.Now().Add(time.Hour)
	_, err := g.Write(t.Context(), r, g.source("b"))
	must(t, err)
	if err := store.New(store.Options{Dir: g.dir, AppendOnly: true}).Remove(t.Context(), name, "a"); !errors.Is(err, store.ErrHeld) ||
		len(g.ids()) != 2 {
		t.Errorf("Remove on an append-only target = %v, want ErrHeld and both restore points kept", err)
	}
	if err := g.Remove(t.Context(), name, "a", "b"); !errors.Is(err, store.ErrHeld) || !slices.Equal(g.ids(), []string{"b"}) ||
		len(g.folders()) != 2 {
		t.Errorf("Remove(a, b) with b held = %v, leaving %v; want ErrHeld, only b listed and 2 directories", err, g.folders())
	}
	g.allRestore()
}

// TestServerCanMakePointsImmutable checks the file server procedure that docs/reference/backup-format.md describes.
func TestServerCanMakePointsImmutable(t *testing.T) {
	g := newTarget(t)
	g.backUp("a")
	if out, err := exec.Command("chattr", "-R", "+i", g.path("a")).CombinedOutput(); err != nil {
		skip.NotApplicable(t, "this file system has no immutable files: %s", out)
	}
	t.Cleanup(func() { exec.Command("chattr", "-R", "-i", g.path()).Run() })
	g.write(0, 1)
	g.crash()
	if p := g.backUp("b"); !p.Incremental() {
		t.Error("the restore point after an immutable one is full, want incremental")
	}
	if err := g.Remove(t.Context(), name, "a"); !errors.Is(err, store.ErrHeld) || len(g.ids()) != 2 {
		t.Errorf("Remove of an immutable restore point = %v, leaving %v; want ErrHeld and 2 restore points", err, g.ids())
	}
	g.allRestore()
}
