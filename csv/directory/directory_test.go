package directory

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// mount simulates one node's mount of a file server's directory. If locks is set, locks are enforced across
// mounts. cut makes the mount stop responding.
func mount(t *testing.T, server string, locks bool) (dir string, cut func() (heal func())) {
	t.Helper()
	dir = t.TempDir()
	var mu sync.Mutex
	gate := make(chan struct{})
	close(gate)
	root := &fs.LoopbackRoot{Path: server}
	root.RootNode = &slow{&fs.LoopbackNode{RootData: root}, func() { mu.Lock(); g := gate; mu.Unlock(); <-g }}
	s, err := fs.Mount(dir, root.RootNode, &fs.Options{EnableLocks: locks, DirectMountStrict: true})
	if err != nil {
		t.Skip("no file system can be mounted here: ", err)
	}
	t.Cleanup(func() {
		if err := s.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return dir, func() func() {
		mu.Lock()
		defer mu.Unlock()
		gate = make(chan struct{})
		g := gate
		return func() { close(g) }
	}
}

// slow is a FUSE node that can block before each lookup.
type slow struct {
	*fs.LoopbackNode
	wait func()
}

func (n *slow) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	return &slow{ops.(*fs.LoopbackNode), n.wait}
}

func (n *slow) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	n.wait()
	return n.LoopbackNode.Lookup(ctx, name, out)
}

// runDirectoryTest runs the complete directory test between two nodes.
func runDirectoryTest(t *testing.T, a, b *Directory) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	run, err := a.Begin(ctx, "1", "nonce")
	if err != nil {
		return err
	}
	if err = b.Answer(ctx, "1", "nonce", "2", "answer"); err == nil {
		err = run.Answered(ctx, "2", "answer")
	}
	if end := run.End(ctx); end != nil {
		t.Errorf("End() = %v, want nil", end)
	}
	if left, err := filepath.Glob(filepath.Join(a.path, ".quorate*")); err != nil || len(left) > 0 {
		t.Errorf("files after the directory test = %v, %v; want none", left, err)
	}
	return err
}

// TestDirectoryIsSameOnAllNodes checks that two mounts of one server pass the test, and that a different
// directory and unenforced locks are detected.
func TestDirectoryIsSameOnAllNodes(t *testing.T) {
	server := t.TempDir()
	a, _ := mount(t, server, true)
	b, _ := mount(t, server, true)
	if err := runDirectoryTest(t, New(a), New(b)); err != nil {
		t.Fatal(err)
	}
	other, _ := mount(t, t.TempDir(), true)
	if err := runDirectoryTest(t, New(a), New(other)); err == nil || !strings.Contains(err.Error(), "a different directory") {
		t.Errorf("test of two different directories = %v, want \"a different directory\"", err)
	}
	loose, _ := mount(t, server, false)
	if err := runDirectoryTest(t, New(a), New(loose)); err == nil || !strings.Contains(err.Error(), "locks do not work") {
		t.Errorf("test of a mount without locks = %v, want \"locks do not work\"", err)
	}
}

// TestDirectoryIsMarked checks that a directory belongs to only one volume, and that a missing mount is
// detected.
func TestDirectoryIsMarked(t *testing.T) {
	d := New(t.TempDir())
	for _, step := range []struct {
		do   func() error
		want string
	}{
		{func() error { return d.Marked(t.Context(), "x") }, "is its file system mounted?"},
		{func() error { return d.Mark(t.Context(), "x") }, ""},
		{func() error { return d.Mark(t.Context(), "y") }, "is already a volume of a cluster"},
		{func() error { return d.Marked(t.Context(), "x") }, ""},
		{func() error { return d.Marked(t.Context(), "y") }, "belongs to another volume"},
		{func() error { return d.Probe(t.Context(), "x", "1", "one") }, ""},
		{func() error { return d.Probe(t.Context(), "x", "1", "two") }, ""},
		{func() error { return d.Unmark(t.Context()) }, ""},
		{func() error { return d.Probe(t.Context(), "x", "1", "three") }, "is its file system mounted?"},
	} {
		err := step.do()
		if (err == nil) != (step.want == "") || err != nil && !strings.Contains(err.Error(), step.want) {
			t.Fatalf("%v, want %q", err, step.want)
		}
	}
	size, free, err := d.Space(t.Context())
	if err != nil || size <= 0 || free < 0 || free > size {
		t.Fatalf("Space() = %d, %d, %v; want a positive size and free space within it", size, free, err)
	}
}

// TestUnresponsiveServerTimesOut checks that a hanging call is abandoned when its context is done, and
// finishes when the server is back.
func TestUnresponsiveServerTimesOut(t *testing.T) {
	dir, cut := mount(t, t.TempDir(), true)
	d := New(dir)
	if err := d.Mark(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	heal := cut()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := d.Probe(ctx, "x", "1", "one"); err == nil || !strings.Contains(err.Error(), "does not respond") {
		t.Errorf("Probe of a hung mount = %v, want a timeout", err)
	}
	heal()
	if err := d.Probe(t.Context(), "x", "1", "two"); err != nil {
		t.Error(err)
	}
}
