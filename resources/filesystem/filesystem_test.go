package filesystem

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// kinds of file systems, in images of the test's own.
var kinds = []string{"ext4", "xfs"}

// made returns an ext4 file system in an image.
func made(t *testing.T) (Filesystem, context.Context) { return madeOf(t, "ext4") }

func madeOf(t *testing.T, kind string) (Filesystem, context.Context) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, to mount")
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip("needs loop devices")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	dir := t.TempDir()
	f := Filesystem{Image: filepath.Join(dir, "volume", "shop", "db.img"), Mount: filepath.Join(dir, "a place")}
	size := int64(32 << 20)
	if kind == "xfs" {
		size = 320 << 20 // the minimum size that mkfs accepts
		if _, err := exec.LookPath("mkfs.xfs"); err != nil {
			t.Skip("needs mkfs.xfs (Debian package xfsprogs)")
		}
	}
	must(t, Create(ctx, f.Image, size))
	if kind != "ext4" {
		must(t, Format(ctx, f.Image, kind))
	}
	t.Cleanup(func() { must(t, EndAll(filepath.Join(dir, "volume"))) })
	return f, ctx
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func runs(t *testing.T, f Filesystem, want bool) {
	t.Helper()
	if got, err := f.Check(t.Context(), true); got != want || err != nil {
		t.Fatalf("Check = %v, %v; want %v, nil", got, err, want)
	}
}

func TestDataSurvivesRemount(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) { isThereAtTheNextMount(t, kind) })
	}
}

func isThereAtTheNextMount(t *testing.T, kind string) {
	f, ctx := madeOf(t, kind)
	runs(t, f, false)
	must(t, f.Start(ctx))
	runs(t, f, true)
	must(t, os.WriteFile(filepath.Join(f.Mount, "x"), []byte("kept"), 0o600))
	if err := f.Start(ctx); err == nil || !strings.Contains(err.Error(), "mounted at") {
		t.Errorf("second Start = %v, want \"mounted at\"", err)
	}
	must(t, f.Stop(ctx))
	runs(t, f, false)
	must(t, f.Stop(ctx))
	must(t, Create(ctx, f.Image, 64<<20)) // the image exists, and is kept
	must(t, f.Start(ctx))
	if b, err := os.ReadFile(filepath.Join(f.Mount, "x")); string(b) != "kept" {
		t.Errorf("ReadFile after a remount = %q, %v; want \"kept\"", b, err)
	}
}

// TestNothingIsWrittenAfterForce checks that not even a process with an open file can write after Force.
func TestNothingIsWrittenAfterForce(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) { nothingAfterForce(t, kind) })
	}
}

func nothingAfterForce(t *testing.T, kind string) {
	f, ctx := madeOf(t, kind)
	must(t, f.Start(ctx))
	open, err := os.Create(filepath.Join(f.Mount, "x"))
	must(t, err)
	defer open.Close()
	short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	if err := f.Stop(short); err == nil || !strings.Contains(err.Error(), "files are still open") {
		t.Errorf("Stop with an open file = %v, want an error about open files", err)
	}
	volume := filepath.Dir(filepath.Dir(f.Image))
	if got := Mounted(volume); !slices.Equal(got, []string{f.Mount}) {
		t.Errorf("Mounted after the failed Stop = %q, want only %q", got, f.Mount)
	}
	must(t, f.Force(ctx))
	runs(t, f, false)
	if got := Mounted(volume); got != nil {
		t.Errorf("Mounted after Force = %q, want none", got)
	}
	if _, err := open.WriteString("late"); err == nil {
		err = open.Sync()
		if !errors.Is(err, unix.EIO) {
			t.Errorf("Sync of a write after Force = %v, want EIO", err)
		}
	}
	must(t, f.Start(ctx)) // as another node would
}

// TestConcurrentShutdown covers noded shutting a file system down after a lost lease while clusterd forces a
// stop.
func TestConcurrentShutdown(t *testing.T) {
	f, ctx := made(t)
	for range 20 {
		must(t, f.Start(ctx))
		const enders = 4
		ended := make(chan error, enders)
		for range enders {
			go func() { ended <- EndAll(filepath.Dir(f.Image)) }()
		}
		for range enders {
			must(t, <-ended)
		}
		runs(t, f, false)
	}
}

// TestSyncedIsThereAfterForce checks that synced data survives Force, and that an image without a file system
// is rejected.
func TestSyncedIsThereAfterForce(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			f, ctx := madeOf(t, kind)
			must(t, f.Start(ctx))
			x, err := os.Create(filepath.Join(f.Mount, "x"))
			must(t, err)
			_, err = x.WriteString("kept")
			must(t, errors.Join(err, x.Sync(), x.Close()))
			must(t, f.Force(ctx))
			must(t, f.Start(ctx))
			if b, err := os.ReadFile(filepath.Join(f.Mount, "x")); string(b) != "kept" {
				t.Errorf("ReadFile after Force = %q, %v; want \"kept\"", b, err)
			}
			must(t, f.Stop(ctx))
			must(t, os.Truncate(f.Image, 0))
			must(t, os.Truncate(f.Image, 1<<20))
			if err := f.Start(ctx); err == nil || !strings.Contains(err.Error(), "it contains nothing") {
				t.Errorf("Start of an empty image = %v, want \"it contains nothing\"", err)
			}
		})
	}
}

// TestOnlyItselfIsShutDown checks that a late shutdown of an unmounted file system does not hit the file
// system underneath, which may be the node's own.
func TestOnlyItselfIsShutDown(t *testing.T) {
	below, ctx := made(t)
	must(t, below.Start(ctx))
	inner := Filesystem{Image: filepath.Join(below.Image+".d", "inner.img"), Mount: filepath.Join(below.Mount, "inner")}
	must(t, Create(ctx, inner.Image, 32<<20))
	must(t, inner.Start(ctx))
	end := PrepareEnd(filepath.Dir(inner.Image))
	must(t, inner.Stop(ctx))
	must(t, end())
	must(t, os.WriteFile(filepath.Join(below.Mount, "x"), []byte("it can be written to"), 0o600))
	runs(t, below, true)
}

// TestFreedSpaceIsTrimmed checks that the file system is trimmed once a day, and that a trim does not delay
// an unmount for long.
func TestFreedSpaceIsTrimmed(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			f, ctx := madeOf(t, kind)
			must(t, f.Start(ctx))
			const size = 16 << 20
			x := filepath.Join(f.Mount, "x")
			allocated := func() int64 {
				var st unix.Stat_t
				must(t, exec.CommandContext(ctx, "sync", "-f", f.Mount).Run())
				must(t, unix.Stat(f.Image, &st))
				return st.Blocks * 512
			}
			removed := func() int64 { // the space that the image occupies afterwards
				must(t, os.WriteFile(x, bytes.Repeat([]byte("data"), size/4), 0o600))
				must(t, exec.CommandContext(ctx, "sync", "-f", f.Mount).Run())
				must(t, os.Remove(x))
				return allocated()
			}
			full := removed()
			_, err := f.Check(ctx, true)
			must(t, err)
			if trimming.Load() {
				t.Error("a quick Check started a trim")
			}
			for runs(t, f, true); allocated() > full-size/2; time.Sleep(time.Millisecond) {
				must(t, ctx.Err())
				_, err := f.Check(ctx, false)
				must(t, err)
			}
			full = removed()
			_, err = f.Check(ctx, false)
			must(t, err)
			if trimming.Load() || allocated() < full {
				t.Error("the file system was trimmed twice in one day")
			}
			must(t, f.Stop(ctx))
		})
	}
}

// TestImageIsNotWorldReadable covers new images and those of an earlier version. VMs run as users of the node
// too.
func TestImageIsNotWorldReadable(t *testing.T) {
	f, ctx := made(t)
	for _, before := range []os.FileMode{0, 0o644} {
		if before != 0 {
			must(t, os.Chmod(f.Image, before))
			must(t, f.Start(ctx))
			must(t, f.Stop(ctx))
		}
		if info, err := os.Stat(f.Image); err != nil || info.Mode().Perm()&0o007 != 0 {
			t.Errorf("image with previous mode %v has mode %v, %v; want no access for others", before, info.Mode(), err)
		}
	}
}
