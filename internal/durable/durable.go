// Package durable replaces files so that after a crash they are complete, with either the old or
// the new contents. It is for state that must not be lost or incomplete.
//
// Traps: a crash can leave a hidden temporary file, which a later write to the same directory removes. If two processes
// write at once, the last one wins.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"
)

// temporaryName matches the names that write gives its temporary files; os.CreateTemp replaces the * by digits.
var temporaryName = regexp.MustCompile(`^\..+\.new-\d+$`)

// abandonedAfter is the age from which a temporary file is removed. If its writer is still running then, the write fails
// and the old contents stay.
const abandonedAfter = time.Hour

// IsTemporary reports whether an entry is the temporary file of a write that is in progress or was interrupted.
func IsTemporary(e fs.DirEntry) bool {
	return e.Type().IsRegular() && temporaryName.MatchString(e.Name())
}

// removeAbandoned removes the temporary files that crashes left in dir. It ignores errors: the next write retries.
func removeAbandoned(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if !IsTemporary(e) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// Write replaces the file at path. It has this mode, whatever it had before.
func Write(path string, data []byte, mode fs.FileMode) error {
	return write(path, data, func(f *os.File) error { return f.Chmod(mode) })
}

// WriteLike is Write for a file that keeps owner and mode: like is what it was.
func WriteLike(path string, data []byte, like fs.FileInfo) error {
	return write(path, data, func(f *os.File) error {
		if st, is := like.Sys().(*syscall.Stat_t); is {
			if err := f.Chown(int(st.Uid), int(st.Gid)); err != nil {
				return err
			}
		}
		return f.Chmod(like.Mode().Perm())
	})
}

func write(path string, data []byte, dress func(*os.File) error) error {
	removeAbandoned(filepath.Dir(path))
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".new-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, dress(f), f.Sync(), f.Close()); err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // err says more than its failure could
	}
	return err
}

// Rename gives a file another name, or replaces the one that has it.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the names in a folder durable.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
