package store_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// fullTarget returns a target without free space that has the restore points a, b and c. Each replaces 20
// blocks of its predecessor and adds 20.
func fullTarget(t *testing.T) *target {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Skipf("cannot mount a small file system: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	g := targetIn(t, dir)
	for i, id := range []string{"a", "b", "c"} {
		for n := range int64(40) {
			g.write(0, 8150+20*int64(i)+n)
		}
		g.backUp(id)
	}
	g.fill()
	return g
}

func (g *target) fill() {
	g.t.Helper()
	f, err := os.OpenFile(filepath.Join(g.dir, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(g.t, err)
	defer f.Close()
	if _, err := f.Write(make([]byte, 16<<20)); !errors.Is(err, unix.ENOSPC) {
		g.t.Fatalf("filling the target: got %v, want ENOSPC", err)
	}
}

// removeFrees removes a restore point from a full target.
func (g *target) removeFrees(id string, blocks int64) {
	g.t.Helper()
	g.fill()
	must(g.t, g.Remove(g.t.Context(), name, id))
	if free, _, err := g.Space(g.t.Context()); err != nil || free < blocks*block || slices.Contains(g.ids(), id) {
		g.t.Errorf("removing %s left the points %v and %d free bytes (%v), want at least %d", id, g.ids(), free, err, blocks*block)
	}
	g.allRestore()
}

func TestRemovalFreesSpaceOnAFullTarget(t *testing.T) {
	for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
		for kind, prepare := range map[string]func(*target){"holes": func(*target) {}, "no holes": func(g *target) { g.WithoutHoles() }} {
			t.Run(kind+" "+order[0], func(t *testing.T) {
				t.Parallel()
				g := fullTarget(t)
				prepare(g)
				g.removeFrees(order[0], 20)
				g.removeFrees(order[1], 20)
				must(t, os.Remove(filepath.Join(g.dir, "filler")))
				must(t, g.Remove(t.Context(), name))
				g.allRestore()
				if !slices.Equal(g.folders(), []string{"c"}) {
					t.Errorf("with free space again, the target has %v, want only c", g.folders())
				}
			})
		}
	}
}

func TestCompactionIsSafeAtAnyCrash(t *testing.T) {
	g := fullTarget(t)
	g.WithoutHoles()
	crashes := g.crashesOf(func() { must(t, g.Remove(t.Context(), name, "a")) })
	if len(crashes) < 4 {
		t.Errorf("%d crashes were tried, want at least 4", len(crashes))
	}
	for _, c := range crashes {
		must(t, c.Verify(t.Context(), c.reading("b")))
		must(t, c.Remove(t.Context(), name, "a"))
		must(t, c.Verify(t.Context(), c.reading("c")))
		os.RemoveAll(c.dir)
	}
	run(t, "qemu-img", "check", g.path("a", "disk0.qcow2"))
}

// TestMergeThatRunsOutOfSpaceGivesItBack fills the target in the middle of a merge.
func TestMergeThatRunsOutOfSpaceGivesItBack(t *testing.T) {
	g := fullTarget(t)
	must(t, os.Remove(filepath.Join(g.dir, "filler")))
	size := func() int64 {
		info, err := os.Stat(g.path("a", "disk0.qcow2"))
		must(t, err)
		return info.Size()
	}
	before, filled := size(), false
	g.OnStep(func() {
		if !filled && size() > before+10*block {
			filled = true
			g.fill()
		}
	})
	must(t, g.Remove(t.Context(), name, "a"))
	g.OnStep(nil)
	if free, _, _ := g.Space(t.Context()); !filled || free < 30*block {
		t.Errorf("filled: %v; %d bytes are free, want the 20 blocks that b replaces and the 10 that were merged", filled, free)
	}
	g.allRestore()
}
