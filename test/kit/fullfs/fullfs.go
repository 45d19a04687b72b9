// Package fullfs gives tests a small file system that they can fill completely.
//
// Caveat: it needs the privilege to mount, and skips the test without it.
package fullfs

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Mount mounts a tmpfs of mib MiB on dir until the test ends.
func Mount(t testing.TB, dir string, mib int) {
	t.Helper()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", mib)); err != nil {
		t.Skipf("a tmpfs cannot be mounted: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

// Fill uses up all free blocks with a new file in dir, and returns its path.
func Fill(t testing.TB, dir string) string {
	t.Helper()
	f, err := os.CreateTemp(dir, "filler")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for data := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(data)
	}
	if free := Free(t, dir); !errors.Is(err, unix.ENOSPC) || free > 0 {
		t.Fatalf("filling %s ended with %v and %d bytes free, want ENOSPC and 0", dir, err, free)
	}
	return f.Name()
}

// Free returns the free space of the file system of dir, in bytes.
func Free(t testing.TB, dir string) int64 {
	t.Helper()
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	return int64(st.Bavail) * st.Bsize
}
