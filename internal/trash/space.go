package trash

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// goneSuffix ends the name of a content, and then of an entry's directory, while it is deleted.
	goneSuffix = ".gone"
	// abandonedAfter is the age from which a directory without a content is not being filled any more.
	abandonedAfter = time.Hour
	// freePoll is how often the free space is read after a deletion, and freeStall for how long it may
	// stay the same before the volume is considered to have freed all that it will.
	freePoll, freeStall = 10 * time.Millisecond, 300 * time.Millisecond
)

// spaceOf returns the space that a file or a directory takes, in bytes. What cannot be read counts as nothing.
func spaceOf(path string) (bytes int64) {
	seen := map[uint64]bool{}
	_ = filepath.WalkDir(path, func(path string, _ fs.DirEntry, _ error) error {
		var st syscall.Stat_t
		if syscall.Lstat(path, &st) == nil && !seen[st.Ino] && st.Mode&syscall.S_IFMT == syscall.S_IFREG {
			seen[st.Ino] = true
			bytes += st.Blocks * 512 // stat(2)
		}
		return nil
	})
	return bytes
}

// Space returns the size of the volume and its free space without that of the trash, in bytes.
func (b Bin) Space() (size, free int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(b.Volume, &st); err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: b.Volume, Err: err}
	}
	return int64(st.Blocks) * st.Frsize, int64(st.Bavail) * st.Frsize, nil
}

// Bytes returns the space that the trash takes. A check for free space adds it: the trash gives way to
// whatever is written.
func (b Bin) Bytes() (bytes int64) {
	names, _ := b.names()
	for _, name := range names {
		if validID.MatchString(strings.TrimSuffix(name.Name(), goneSuffix)) {
			bytes += spaceOf(filepath.Join(b.Path(), name.Name()))
		}
	}
	return bytes
}

// Available returns how much can be written to the volume, in bytes.
func (b Bin) Available() (int64, error) {
	_, free, err := b.Space()
	if err != nil {
		return 0, err
	}
	return free + b.Bytes(), nil
}

// Delete deletes an entry for good, and returns when the volume has its space back.
func (b Bin) Delete(id string) error {
	if !validID.MatchString(id) {
		return ErrNoEntry
	}
	if err := os.Rename(b.Content(id), b.Content(id)+goneSuffix); errors.Is(err, fs.ErrNotExist) {
		return ErrNoEntry
	} else if err != nil {
		return err
	}
	return b.Forget(id)
}

// Forget removes the description of an entry whose content was taken out.
func (b Bin) Forget(id string) error {
	dir := filepath.Join(b.Path(), id)
	if b.Has(id) || !validID.MatchString(id) {
		return nil
	}
	if err := os.Rename(dir, dir+goneSuffix); errors.Is(err, fs.ErrNotExist) {
		return nil // another node sweeps
	} else if err != nil {
		return b.remove(dir)
	}
	return b.remove(dir + goneSuffix)
}

// remove removes a directory of the trash. The directory itself stays until the space is free: as long as
// the trash is not empty, a write to the full volume waits instead of failing.
func (b Bin) remove(dir string) error {
	_, before, _ := b.Space()
	want := before + spaceOf(filepath.Join(dir, contentName+goneSuffix))
	if err := os.RemoveAll(filepath.Join(dir, contentName+goneSuffix)); err != nil {
		return err
	}
	for grew := time.Now(); time.Since(grew) < freeStall; time.Sleep(freePoll) {
		_, free, err := b.Space()
		if err != nil || free >= want {
			break
		}
		if free > before {
			grew = time.Now()
		}
		before = free
	}
	return os.RemoveAll(dir)
}

// Sweep completes the deletions that were interrupted or are in progress on another node, and removes
// entries that never got a content.
func (b Bin) Sweep() error {
	names, err := b.names()
	for _, name := range names {
		id, gone := strings.CutSuffix(name.Name(), goneSuffix)
		if !validID.MatchString(id) {
			continue
		}
		info, vanished := name.Info()
		_, kept := os.Lstat(b.Content(id) + goneSuffix)
		_, absent := os.Lstat(b.Content(id))
		switch {
		case vanished != nil:
		case gone:
			err = errors.Join(err, b.remove(filepath.Join(b.Path(), name.Name())))
		case kept == nil, errors.Is(absent, fs.ErrNotExist) && time.Since(info.ModTime()) > abandonedAfter:
			err = errors.Join(err, b.Forget(id))
		}
	}
	return err
}
