// Package durable replaces files atomically: after a crash a file has either its old or its new contents. It
// is for state that must not be lost or incomplete.
//
// Caveats: a crash can leave a hidden temporary file, which a later write to the same directory removes. If
// two processes write at once, the last one wins.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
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

// Write atomically replaces the file at path and sets its mode, regardless of the previous mode.
func Write(path string, data []byte, mode fs.FileMode) error {
	return write(path, data, func(f *os.File) error { return f.Chmod(mode) })
}

// WriteLike is like Write, but takes the owner and mode from like, which describes the previous file.
func WriteLike(path string, data []byte, like fs.FileInfo) error {
	return write(path, data, func(f *os.File) error {
		if err := copyOwner(f, like); err != nil {
			return err
		}
		return f.Chmod(like.Mode().Perm())
	})
}

func write(path string, data []byte, setAttrs func(*os.File) error) error {
	removeAbandoned(filepath.Dir(path))
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".new-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, setAttrs(f), f.Sync(), f.Close()); err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // err is the more useful error
	}
	return err
}

// Rename durably renames a file, replacing any file at the new path.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes the entries of a directory durable.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil // FlushFileBuffers needs write access, which os.Open does not give
	}
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
