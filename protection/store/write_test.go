package store_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quorate/protection"
	"quorate/protection/store"
	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

func methods(p protection.Point) (out string) {
	for _, d := range p.Disks {
		out += string(d.Method) + " "
	}
	return strings.TrimSpace(out)
}

// tables is the size of an image of the system disk without data and L2 tables.
const tables = 4 * block

func TestIncrementsStayIncrements(t *testing.T) {
	g := newTarget(t)
	expect := func(id, want string, clusters int64) {
		t.Helper()
		if p := g.backUp(id); methods(p) != want || p.Disks[0].Stored != tables+clusters*block {
			t.Errorf("%s: %s with %d clusters, want %s with %d", id, methods(p), (p.Disks[0].Stored-tables)/block, want, clusters)
		}
	}
	expect("first", "full full", 8+3)
	g.write(0, 2, 30000)
	g.trim(0, 100)
	g.write(1, 8)
	expect("bitmap", "bitmap bitmap", 2+2)
	g.write(0, 3)
	g.trim(0, 20000)
	g.crash()
	expect("crashed", "compare compare", 1+2)
	expect("unchanged", "bitmap bitmap", 0)
	g.disks[0].size, g.disks[1].size = 5<<30, 9*block
	g.write(0, 70000)
	g.add("data.raw", 1<<20)
	g.write(2, 5)
	expect("grown", "compare compare full", 1+1)
	g.trim(0, 70000, 30000, 8192)
	g.disks[0].size = 512 << 20
	expect("shrunk", "full bitmap bitmap", 5+1)
	g.disks = g.disks[1:]
	g.backUp("unplugged")
	r := g.request("forced")
	r.Full = true
	if p, err := g.Write(t.Context(), r, g.source(r.ID)); err != nil || p.Incremental() {
		t.Errorf("Write with Full = %+v, %v; want a full restore point", p, err)
	}
	if want := []string{"first", "bitmap", "crashed", "unchanged", "grown", "shrunk", "unplugged", "forced"}; !slices.Equal(g.ids(), want) {
		t.Errorf("restore points = %v, want %v", g.ids(), want)
	}
	if all, err := g.Machines(t.Context()); err != nil || !slices.Equal(all, []string{name}) {
		t.Errorf("Machines = %q, %v; want only %q", all, err, name)
	}
	g.allRestore()
}

func TestWriteIsAtomic(t *testing.T) {
	g := newTarget(t)
	g.backUp("one")
	g.write(0, 1, 9000)
	crashes := g.crashesOf(func() { g.backUp("two") })
	for _, c := range crashes {
		if ids := c.ids(); !slices.Equal(ids, []string{"one"}) {
			t.Fatalf("restore points after a crash during Write = %v, want [one]", ids)
		}
		c.backUp("two")
		c.restores("two")
		if len(c.folders()) != 2 {
			t.Fatalf("directories after the backup that follows a crash = %v, want 2", c.folders())
		}
	}
	if len(crashes) < 10 {
		t.Errorf("%d crashes were tried, want at least 10", len(crashes))
	}
}

// TestLoserPublishesNothing checks that a Write publishes nothing if another node writes the same or another
// restore point at any step.
func TestLoserPublishesNothing(t *testing.T) {
	for _, id := range []string{"two", "other"} {
		base := newTarget(t)
		base.backUp("one")
		lost := 0
		for at := 1; ; at += 4 {
			g, steps := base.copied(), 0
			other := *g
			other.Store, other.machine = store.New(store.Options{Dir: g.dir}), newMachine(2)
			var otherErr error
			g.OnStep(func() {
				if steps++; steps == at {
					_, otherErr = other.Write(t.Context(), other.request(id), other.source(id))
				}
			})
			p, err := g.Write(t.Context(), g.request("two"), g.source("two"))
			g.OnStep(nil)
			if steps < at {
				break
			}
			must(t, otherErr)
			if id == "two" && (!errors.Is(err, store.ErrExists) || p.Mark != other.mark) || id != "two" && !errors.Is(err, store.ErrSuperseded) {
				t.Fatalf("step %d: the earlier Write = %+v, %v; want ErrExists with the winner's mark for the same ID, else ErrSuperseded", at, p, err)
			}
			if ids := g.folders(); !slices.Equal(ids, []string{"one", id}) {
				t.Fatalf("step %d: directories = %v, want [one %s]", at, ids, id)
			}
			other.restores(id)
			lost++
		}
		if lost < 5 {
			t.Errorf("%d steps were tried, want at least 5", lost)
		}
	}
}

func TestHungTargetReleasesTheVM(t *testing.T) {
	for _, by := range []string{"context", "stall"} {
		g := newTarget(t)
		want := context.Canceled
		if by == "stall" {
			g.Store, want = store.New(store.Options{Dir: g.dir, Stall: 2 * time.Second}), store.ErrStalled
		}
		ctx, cancel := context.WithCancel(t.Context())
		answers := make(chan struct{})
		var reading atomic.Bool
		g.OnStep(func() {
			if reading.Load() {
				if by == "context" {
					cancel()
				}
				<-answers
			}
		})
		r := g.request("one")
		r.Progress = func(p protection.Progress) { reading.Store(p.Done > 0) }
		if _, err := g.Write(ctx, r, g.source("one")); !errors.Is(err, want) || !slices.Equal(g.closed, []bool{false}) {
			t.Errorf("Write to a hung target, stopped by %s = %v, snapshot closed with stored = %v; want %v and [false]", by, err, g.closed, want)
		}
		cancel()
		close(answers)
		wait.For(t, "the abandoned write has cleaned up", func() bool { return len(g.folders()) <= 0 || len(g.ids()) != 0 })
		if ids := g.ids(); len(ids) > 0 {
			t.Errorf("Write stopped by %s published %v later, want nothing", by, ids)
		}
	}
}

func TestFullTargetKeepsItsPointsAndCanBeEmptied(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("cannot mount a small file system: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	g := targetIn(t, dir)
	g.backUp("one")
	for n := range int64(64) {
		g.write(0, 200+n)
	}
	if _, err := g.Write(t.Context(), g.request("two"), g.source("two")); !errors.Is(err, unix.ENOSPC) ||
		!slices.Equal(g.folders(), []string{"one"}) {
		t.Fatalf("Write to a full target = %v, leaving %v; want ENOSPC and [one]", err, g.folders())
	}
	g.allRestore()
	os.WriteFile(filepath.Join(dir, "filler"), make([]byte, 4<<20), 0o600)
	if free, total, err := g.Space(t.Context()); err != nil || free != 0 || total != 4<<20 {
		t.Errorf("Space of a full target = %d free of %d, %v; want 0 of 4 MiB", free, total, err)
	}
	must(t, g.Remove(t.Context(), name, "one"))
	if len(g.folders()) > 0 {
		t.Errorf("directories after Remove on a full target = %v, want none", g.folders())
	}
}

func TestPointThatIsNotApprovedIsDiscarded(t *testing.T) {
	g, refusal := newTarget(t), errors.New("the job has moved on")
	r := g.request("one")
	r.BeforePublish = func(context.Context) error { return refusal }
	if _, err := g.Write(t.Context(), r, g.source("one")); !errors.Is(err, refusal) || len(g.folders()) > 0 || g.closed[0] {
		t.Errorf("Write refused by BeforePublish = %v, leaving %v; want the refusal, no directories and the snapshot closed as not stored",
			err, g.folders())
	}
}

func TestRateAndProgress(t *testing.T) {
	g := newTarget(t)
	var last protection.Progress
	r := g.request("one")
	r.Pace = store.Pace{Rate: 1 << 20, Progress: func(p protection.Progress) { last = p }}
	began := time.Now()
	_, err := g.Write(t.Context(), r, g.source("one"))
	must(t, err)
	if data := int64(9*block + 16<<10); last != (protection.Progress{Done: data, Total: data, Written: 10 * block}) {
		t.Errorf("last progress = %+v, want Done and Total %d, and Written %d", last, data, 10*block)
	}
	if took := time.Since(began); took < 450*time.Millisecond {
		t.Errorf("Write of 592 KiB at 1 MiB/s took %v, want at least 450ms", took)
	}
}

// At this rate the first read would wait for hours.
func TestWriteUnderALowLimitIsCancelled(t *testing.T) {
	g, cancelled := newTarget(t), errors.New("it was cancelled")
	ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, cancelled)
	defer cancel()
	r := g.request("one")
	r.Pace = store.Pace{Rate: 1}
	if _, err := g.Write(ctx, r, g.source("one")); !errors.Is(err, cancelled) {
		t.Errorf("a write at 1 byte per second ended with %v, want %v", err, cancelled)
	}
}

func TestBadNamesAndTargetsAreRefused(t *testing.T) {
	g := newTarget(t)
	for _, r := range []store.Request{
		{Machine: "..", ID: "a"}, {Machine: "a/b", ID: "a"}, {ID: "a"}, {Machine: "a", ID: "../a"}, {Machine: "a", ID: "12:00"}, {Machine: "a"},
	} {
		if _, err := g.Write(t.Context(), r, g.source("a")); err == nil || !strings.Contains(err.Error(), "cannot name") {
			t.Errorf("Write(%+v) = %v, want an invalid name error", r, err)
		}
	}
	unmounted := t.TempDir()
	_, err := store.New(store.Options{Dir: unmounted}).Write(t.Context(), g.request("a"), g.source("a"))
	if left, _ := os.ReadDir(unmounted); !errors.Is(err, store.ErrNoStore) || len(left) > 0 || g.marks > 0 {
		t.Errorf("Write to an unmounted target = %v, stored %v and took %d snapshots; want ErrNoStore, no files and no snapshots",
			err, left, g.marks)
	}
	if _, err := g.Point(t.Context(), name, "never"); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("Point with an unknown ID = %v, want ErrNotFound", err)
	}
}

func flip(t *testing.T, file string, at int64) {
	t.Helper()
	b, err := os.ReadFile(file)
	must(t, err)
	b[at] ^= 1
	must(t, os.WriteFile(file, b, 0o600))
}

func TestDamageIsFound(t *testing.T) {
	base := newTarget(t)
	base.backUp("one")
	base.write(0, 1)
	base.backUp("two")
	for what, c := range map[string]struct {
		damage func(*target)
		full   bool // the next backup notices it without Verify
	}{
		"a bit of data":   {func(g *target) { flip(t, g.path("one", "disk0.qcow2"), block+7) }, false},
		"a table entry":   {func(g *target) { flip(t, g.path("two", "disk0.qcow2"), 2*block+8+5) }, false},
		"the small files": {func(g *target) { flip(t, g.path("two", "files.tar"), 1540) }, false},
		"a checksum":      {func(g *target) { flip(t, g.path("one", "disk0.sums"), 20) }, true},
		"a cut image":     {func(g *target) { os.Truncate(g.path("one", "disk0.qcow2"), 3*block) }, true},
		"a lost image":    {func(g *target) { os.Remove(g.path("one", "disk0.qcow2")) }, true},
		"a lost parent":   {func(g *target) { os.RemoveAll(g.path("one")) }, true},
		"a cut index":     {func(g *target) { os.Truncate(g.path("one", "index.json"), 50) }, true},
	} {
		g := base.copied()
		c.damage(g)
		unverified := g.copied()
		if err := g.Verify(t.Context(), g.reading("two")); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("%s: Verify = %v, want ErrDamaged", what, err)
		}
		raw := filepath.Join(t.TempDir(), "raw")
		err := g.Restore(t.Context(), g.reading("two"), map[string]string{system: raw})
		if _, left := os.Stat(raw); what != "the small files" && (!errors.Is(err, store.ErrDamaged) || left == nil) {
			t.Errorf("%s: Restore = %v, Stat of its output = %v; want ErrDamaged and no file", what, err, left)
		}
		if p, _ := g.Point(t.Context(), name, "two"); p.Verified.IsZero() || p.Damage == "" {
			t.Errorf("%s: the restore point does not show the damage: %+v", what, p)
		}
		if c.full {
			g = unverified
		}
		if p := g.backUp("three"); p.Disks[0].Method != protection.Full {
			t.Errorf("%s: the next restore point is based on the damaged one", what)
		}
		g.restores("three")
		if p, _ := g.Point(t.Context(), name, "three"); p.Verified.IsZero() || p.Damage != "" {
			t.Errorf("%s: next restore point = %+v, want it verified and undamaged", what, p)
		}
	}
}

func TestRestoreReplacesNoFile(t *testing.T) {
	g := newTarget(t)
	g.backUp("one")
	raw := filepath.Join(t.TempDir(), "raw")
	must(t, os.WriteFile(raw, []byte("mine"), 0o600))
	err := g.Restore(t.Context(), g.reading("one"), map[string]string{flash: raw})
	if text, _ := os.ReadFile(raw); !errors.Is(err, os.ErrExist) || string(text) != "mine" {
		t.Errorf("Restore over an existing file = %v, leaving %d bytes; want ErrExist and the file unchanged", err, len(text))
	}
}

func TestOpenReportsChangedBlocks(t *testing.T) {
	g := newTarget(t)
	g.backUp("one")
	g.write(0, 2, 3, 500)
	g.backUp("two")
	g.trim(0, 100)
	g.backUp("three")
	o, err := g.Open(t.Context(), g.reading("three"), "one", "two")
	must(t, err)
	defer o.Close()
	image := o.Images[0]
	if got, want := fmt.Sprint(image.Changed), "map[one:[{131072 131072} {6553600 65536} {32768000 65536}] two:[{6553600 "+
		"65536}]]"; got != want {
		t.Errorf("changed: %s, want %s", got, want)
	}
	must(t, g.Remove(t.Context(), name, "one", "two"))
	got, want := make([]byte, 101*block), make([]byte, 101*block)
	g.points["three"][0].Read(t.Context(), want, 0)
	if _, err := image.Content.ReadAt(got[1000:], 1000); err != nil || !slices.Equal(got[1000:], want[1000:]) {
		t.Errorf("after its parents were removed, the restore point reads differently: %v", err)
	}
}

func TestOverlayShowsItsRawFile(t *testing.T) {
	g, dir := newTarget(t), t.TempDir()
	g.backUp("one")
	raw, overlay := filepath.Join(dir, "диск.raw"), filepath.Join(dir, "test.qcow2")
	must(t, g.Restore(t.Context(), g.reading("one"), map[string]string{flash: raw}))
	must(t, store.Overlay(overlay, "диск.raw", g.disks[1].size))
	run(t, "qemu-img", "check", overlay)
	run(t, "qemu-img", "compare", "-F", "raw", overlay, raw)
}
