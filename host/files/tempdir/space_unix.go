//go:build unix

package tempdir

import "golang.org/x/sys/unix"

// minFree is the free space in bytes that makes a directory usable.
const minFree = 4 << 20

func hasSpace(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && (st.Blocks == 0 || st.Bavail*uint64(st.Bsize) >= minFree)
}
