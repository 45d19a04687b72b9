package mount_test

import (
	"testing"

	"quorate/csv/volume"
)

func freeOn(t *testing.T, n *node) int64 {
	t.Helper()
	_, free, err := n.StatFS()
	must(t, err)
	return free
}

// TestPreallocationLeavesMostFreeSpace checks that preallocation takes only a small part of the free space.
// Otherwise it would cause the trash to be purged, and other writers to stall.
func TestPreallocationLeavesMostFreeSpace(t *testing.T) {
	n := newRig(t, memoryLUN(128*mib)).client(1)
	const left = 32 * mib
	ino, data := openSparse(t, n, "upload", 0), make([]byte, 128<<10)
	size := freeOn(t, n) - left
	for at := int64(0); at < size; at += int64(len(data)) {
		must(t, n.Write(ino, data, at))
		if free := freeOn(t, n); free < left*3/4 {
			t.Fatalf("after writing %d MiB of a file that should leave %d MiB free, %d MiB are free; want at least three quarters of that",
				at/mib, left/mib, free/mib)
		}
	}
}

// TestRemovedFileFreesSpaceImmediately simulates a script that deletes a file, and then checks or uses the
// freed space.
func TestRemovedFileFreesSpaceImmediately(t *testing.T) {
	n := newRig(t, memoryLUN(128*mib)).client(1)
	all := freeOn(t, n) - mib // metadata may grow
	next := openSparse(t, n, "next", 0)
	for name, use := range map[string]func(){
		"statfs": func() {
			if free := freeOn(t, n); free < all {
				t.Fatalf("right after the removal %d MiB are free, want %d", free/mib, all/mib)
			}
		},
		"fallocate": func() { must(t, n.Allocate(next, 0, 0, all)) },
		"write":     func() { must(t, n.Write(next, make([]byte, 64*volume.BlockSize), 0)) },
	} {
		for range 10 {
			ino := openSparse(t, n, name, 0)
			must(t, n.Allocate(ino, 0, 0, all))
			must(t, n.Release(ino))
			must(t, n.Remove(volume.RootIno, name, false))
			use()
			must(t, n.Allocate(next, 0x03, 0, all+mib)) // punches a hole
		}
	}
}
