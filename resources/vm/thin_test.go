package vm_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/resources/vm"
)

// blankMachine returns a VM without an OS, with a disk of this size.
func blankMachine(t *testing.T, root string, size int64) lab {
	t.Helper()
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "sql01", MemoryMiB: 64, CPUs: 1, DiskSize: size})
	if err != nil {
		t.Fatal(err)
	}
	return lab{settings: s, folder: filepath.Join(root, "sql01")}
}

// takes returns the disk space that a file occupies, in bytes.
func takes(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Blocks * 512
}

// TestThinDiskStaysThin checks that a storage move of a running VM does not allocate unwritten space.
func TestThinDiskStaysThin(t *testing.T) {
	l := blankMachine(t, t.TempDir(), 1<<30)
	f, err := os.OpenFile(l.disk(), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	for at := int64(0); at < 1<<30; at += 200 << 20 {
		if _, err := f.WriteAt(bytes.Repeat([]byte("data"), 256<<10), at); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	f.Close()
	before := takes(t, l.disk())
	m := start(t, newHost(t, runDir(t)), l)
	to := goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	if err := m.Quit(t.Context()); err != nil {
		t.Fatal(err)
	}
	after := takes(t, to.disk())
	t.Logf("%d KiB before, %d KiB after", before>>10, after>>10)
	if after > before+1<<20 {
		t.Errorf("the storage move grew the disk from %d KiB to %d KiB, want at most 1 MiB more", before>>10, after>>10)
	}
}

// TestDiskOfAnySizeStarts checks that a VM starts, also after a storage move, if its disk size is not a
// multiple of 4096 bytes, such as 1 GB or a hand-made image.
func TestDiskOfAnySizeStarts(t *testing.T) {
	// Like a volume, this file system makes QEMU guess its block size.
	root := t.TempDir()
	if err := unix.Mount("tmpfs", root, "tmpfs", 0, "size=64m"); err != nil {
		t.Skipf("a tmpfs cannot be mounted: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(root, unix.MNT_DETACH) })
	for _, size := range []int64{1_000_000_000, 20_000_000_000, 1<<20 + 1} {
		l := blankMachine(t, root, size)
		h := newHost(t, runDir(t))
		m := start(t, h, l)
		if err := m.Kill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(l.disk(), size); err != nil { // by hand
			t.Fatal(err)
		}
		m = start(t, h, l)
		if info, err := os.Stat(l.disk()); err != nil || info.Size() != vm.DiskSize(size) {
			t.Errorf("Stat of a disk of %d bytes after Start = %v, %v; want size %d", size, info, err, vm.DiskSize(size))
		}
		to := goOver(t, m, l, filepath.Join(root, "other"), 7)
		if err := m.Kill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := start(t, h, to).Kill(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(to.folder); err != nil {
			t.Fatal(err)
		}
	}
}
