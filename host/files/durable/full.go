//go:build unix

package durable

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Block is the unit in which file systems are assumed to allocate space, in bytes.
const Block = 4096

// IsFull reports whether an error says that a file system, or a quota on it, has no space left.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Overwrite replaces the contents of a file within its allocated blocks, so it works on a full file system
// that is not copy-on-write. Shorter contents are padded with newlines. Unlike Write it is not atomic: a
// power loss during the write can leave a mix of old and new contents.
func Overwrite(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0) // a pipe without a reader never opens
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	size := int(info.Size())
	if !info.Mode().IsRegular() || info.Sys().(*syscall.Stat_t).Nlink != 1 || len(text) > (size+Block-1)/Block*Block {
		return errors.Join(fmt.Errorf("%s cannot be overwritten in place", path), f.Close())
	}
	_, err = f.Write(append(bytes.Clone(text), bytes.Repeat([]byte{'\n'}, max(size-len(text), 0))...))
	if err == nil {
		err = errors.Join(f.Sync(), f.Truncate(int64(len(text)))) // the file is valid with its padding too
	}
	return errors.Join(err, f.Close())
}
