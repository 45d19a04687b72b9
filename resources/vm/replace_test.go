package vm

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// A crash can come at any moment at which another process can look.
func TestReplacedFolderIsNeverMissing(t *testing.T) {
	root := t.TempDir()
	folder := filepath.Join(root, "web")
	if err := os.Mkdir(folder, 0o750); err != nil {
		t.Fatal(err)
	}
	var ended, missed atomic.Bool
	var looking sync.WaitGroup
	looking.Go(func() {
		for !ended.Load() {
			if _, err := os.Lstat(folder); err != nil {
				missed.Store(true)
			}
		}
	})
	defer looking.Wait()
	defer ended.Store(true)
	for range 200 {
		replaceByEmptyFolder(t, folder)
	}
	if missed.Load() {
		t.Error("the VM's directory was missing during its replacement")
	}
	if _, err := SweepIncomplete(root); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(root); err != nil || len(left) != 1 || left[0].Name() != "web" {
		t.Errorf("after a sweep the volume has %v, %v; want only web", left, err)
	}
}

// replaceByEmptyFolder leaves the previous directory where a crash right after the exchange would.
func replaceByEmptyFolder(t *testing.T, folder string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(folder, "disk0.raw"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	tmp, end, err := beginCreate(filepath.Dir(folder), filepath.Base(folder))
	if err != nil {
		t.Fatal(err)
	}
	defer end() //nolint:errcheck // nothing was written
	previous, err := replaceFolder(tmp, folder)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(previous, tmp); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(folder, makingLock)); err != nil {
		t.Fatal(err)
	}
}
