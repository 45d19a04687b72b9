package mount_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"quorate/test/kit/wait"
)

// TestWriteToAFullVolumeWaitsForTheTrash simulates clusterd on another node, which deletes a trash entry when
// the volume is full.
func TestWriteToAFullVolumeWaitsForTheTrash(t *testing.T) {
	r := newRig(t, memoryLUN(128<<20))
	writer, janitor := r.mount(2), r.mount(3)
	entry := filepath.Join(janitor.dir, ".trash", "0123abcd")
	must(t, os.MkdirAll(entry, 0o700))
	free := func() int64 {
		var st syscall.Statfs_t
		must(t, syscall.Statfs(janitor.dir, &st))
		return int64(st.Bavail) * st.Bsize
	}
	data := make([]byte, free()*2/3)
	must(t, os.WriteFile(filepath.Join(entry, "content"), data, 0o600))
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(filepath.Join(writer.dir, "new"), data, 0o600) }()
	wait.For(t, "the volume is full", func() bool { return free() <= 0 || len(written) != 0 })
	must(t, os.Remove(filepath.Join(entry, "content")))
	if err := <-written; err != nil {
		t.Fatalf("a write that fits once the trash has given way: %v", err)
	}
	must(t, os.Remove(entry))
	if err := os.WriteFile(filepath.Join(writer.dir, "more"), data, 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a write that does not fit although the trash is empty: %v, want ENOSPC", err)
	}
}

// TestWriteDoesNotWaitForATrashWithoutContent writes only the description of a trash entry, as a deletion on
// a full volume does.
func TestWriteDoesNotWaitForATrashWithoutContent(t *testing.T) {
	n := newRig(t, memoryLUN(128<<20)).mount(2)
	entry := filepath.Join(n.dir, ".trash", "0123abcd")
	must(t, os.MkdirAll(entry, 0o700))
	if err := n.Allocate(openSparse(t, n, "filler", 0), 0, 0, 128<<20); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("reserving the whole LUN: %v, want ENOSPC", err)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(filepath.Join(entry, "entry.json"), []byte("{}"), 0o600) }()
	select {
	case err := <-written:
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a write to the full volume: %v, want ENOSPC", err)
		}
	case <-time.After(15 * time.Second):
		t.Error("a write to the full volume has not returned after 15s although the trash has nothing to free, want ENOSPC")
		<-written
	}
}
