package trash

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// goneSuffix is appended to the name of an entry's content, and then of its directory, during deletion.
	goneSuffix = ".gone"
	// abandonedAfter is the age after which an entry directory without content is considered abandoned.
	abandonedAfter = time.Hour
	// freePoll is the interval at which free space is polled after a deletion. If it does not grow for
	// freeStall, the volume is assumed to have finished freeing space.
	freePoll, freeStall = 10 * time.Millisecond, 300 * time.Millisecond
	// deletionWait is how long Available waits for a deletion. One that a crash has interrupted ends with the next Sweep.
	deletionWait = 3 * time.Second
)

// SpaceOf returns the disk usage of a file or directory, in bytes. Unreadable files are ignored.
func SpaceOf(path string) (bytes int64) {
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

// Available returns how many bytes can be written to the volume. This includes the trash, which is purged to
// make space for writes. It waits for a deletion in progress, whose space is briefly neither in the trash nor
// free.
func (b Bin) Available() (int64, error) {
	for end := time.Now().Add(deletionWait); ; time.Sleep(freePoll) {
		entries, _ := b.List() // a trash that cannot be read frees nothing
		_, available, err := b.Space()
		for _, e := range entries {
			available += e.Bytes
		}
		changed := slices.ContainsFunc(entries, func(e Entry) bool { return !b.Has(e.ID) })
		if err != nil || !changed && !b.deleting() || time.Now().After(end) {
			return available, err
		}
	}
}

// AvailableBeside is like Available for the volume whose root contains dir. It returns 0 if the parent of dir
// has no trash, because it may be another file system.
func AvailableBeside(dir string) int64 {
	b := Bin{Volume: filepath.Dir(dir)}
	if b.check() != nil {
		return 0
	}
	available, _ := b.Available()
	return available
}

// deleting reports whether an entry is being deleted.
func (b Bin) deleting() bool {
	names, _ := b.names()
	return slices.ContainsFunc(names, func(name fs.DirEntry) bool {
		_, absent := os.Lstat(b.Content(name.Name()) + goneSuffix)
		return absent == nil || strings.HasSuffix(name.Name(), goneSuffix)
	})
}

// HoldsSpace reports whether a name in the trash directory is an entry, possibly one that is being deleted.
// has reports whether a name exists below it. An entry without content yet has no space to free, and the
// write that needs space may be that of the entry's own description.
func HoldsSpace(name string, has func(name string) bool) bool {
	id, gone := strings.CutSuffix(name, goneSuffix)
	return validID.MatchString(id) && (gone || has(contentName) || has(contentName+goneSuffix))
}

// Delete permanently deletes an entry, and returns when the volume has freed its space.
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
		return nil // another node is removing it
	} else if err != nil {
		return b.remove(dir)
	}
	return b.remove(dir + goneSuffix)
}

// remove removes a directory of the trash. The directory itself stays until the space is free: as long as
// the trash is not empty, a write to the full volume waits instead of failing.
func (b Bin) remove(dir string) error {
	_, before, _ := b.Space()
	want := before + SpaceOf(filepath.Join(dir, contentName+goneSuffix))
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

// AvailableFor is like Available, but skips reading the entries if need bytes are already free.
func (b Bin) AvailableFor(need int64) (int64, error) {
	if _, free, err := b.Space(); err != nil || free >= need {
		return free, err
	}
	return b.Available()
}
