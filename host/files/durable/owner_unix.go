//go:build unix

package durable

import (
	"io/fs"
	"os"
	"syscall"
)

func copyOwner(f *os.File, like fs.FileInfo) error {
	if st, is := like.Sys().(*syscall.Stat_t); is {
		return f.Chown(int(st.Uid), int(st.Gid))
	}
	return nil
}
