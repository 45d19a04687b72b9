package hostfile

import (
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// WritableOnlyBy reports whether only the given users, and this process's group, can write a file or a directory. It is false for a link.
func WritableOnlyBy(path string, users ...int) bool {
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return false
	}
	st := info.Sys().(*syscall.Stat_t)
	return slices.Contains(users, int(st.Uid)) && info.Mode()&0o002 == 0 && (info.Mode()&0o020 == 0 || int(st.Gid) == os.Getegid())
}
