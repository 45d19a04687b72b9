// Package treecopy copies files and directories between volumes, with their owners, modes and holes.
//
// Storage moves and the drain of a volume use it. Users may write to both directories meanwhile, so it follows no link beneath them.
package treecopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"quorate/host/files/beneath"
	"quorate/host/files/sparse"
)

// Pace says how files are copied.
type Pace struct {
	// Bandwidth is in bytes per second; 0: no limit.
	Bandwidth int64
	// Copied is called with the bytes that were copied or skipped since its last call. It may be nil.
	Copied func(n int64)
	// KeepTimes gives each file the modification time of its original.
	KeepTimes bool
}

// File durably copies a file into an empty one.
func (p Pace) File(ctx context.Context, from, to *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if err := (sparse.Copy{From: from, Bandwidth: p.Bandwidth, Progress: p.Copied}).To(ctx, to); err != nil {
		return err
	}
	if p.KeepTimes {
		err = os.Chtimes(beneath.Path(to), time.Time{}, info.ModTime())
	}
	return errors.Join(err, SetOwnerAndMode(beneath.Path(to), info), to.Sync())
}

// SetOwnerAndMode gives a copy the owner and mode of the original. path stands for a descriptor of the copy.
func SetOwnerAndMode(path string, info fs.FileInfo) error {
	st := info.Sys().(*syscall.Stat_t)
	if err := os.Chown(path, int(st.Uid), int(st.Gid)); err != nil {
		return err
	}
	return os.Chmod(path, info.Mode().Perm())
}

// Tree describes the copy of the contents of the directory From into the existing directory To.
type Tree struct {
	Pace
	From, To string
	// Skip reports whether an entry is left out, by its path relative to From. It may be nil.
	Skip func(rel string, d fs.DirEntry) bool
	// Substitute returns a function that writes a new file instead of the copy, or nil. It may be nil.
	Substitute func(rel string) func(to *os.File) error

	// copied has the entries in To, as they were in From before they were read.
	copied listing
}

// listing has the entries beneath a directory, by their relative paths.
type listing map[string]fs.FileInfo

func (t *Tree) list(root string) (listing, error) {
	all := listing{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && path == root && d.Type() == fs.ModeSymlink { // it would look like an empty directory
			return fmt.Errorf("%s is a link: put the directory itself in its place", root)
		}
		if err != nil || path == root {
			return err
		}
		rel, err := filepath.Rel(root, path)
		switch {
		case err != nil:
			return err
		case t.Skip == nil || !t.Skip(rel, d):
			all[rel], err = d.Info()
		case d.IsDir():
			return fs.SkipDir
		}
		return err
	})
	return all, err
}

func isUnchanged(was, now fs.FileInfo) bool {
	if now == nil || was.Mode() != now.Mode() {
		return false
	}
	return was.IsDir() || was.Size() == now.Size() && was.ModTime().Equal(now.ModTime())
}

// Update copies what has changed in From since the last call, which at first is everything, and removes the copies of what is gone.
// If it reports no change, To is equal to From. The files are durable, but the directories only after Sync.
func (t *Tree) Update(ctx context.Context) (changed bool, err error) {
	now, err := t.list(t.From)
	if err != nil {
		return true, err
	}
	if t.copied == nil {
		t.copied, changed = listing{}, true
	}
	for _, rel := range slices.Backward(slices.Sorted(maps.Keys(t.copied))) { // the entries of a directory go before it
		if isUnchanged(t.copied[rel], now[rel]) {
			continue
		}
		changed = true
		// A directory with a new mode stays, because its unchanged entries are not copied again.
		if t.copied[rel].IsDir() && now[rel] != nil && now[rel].IsDir() {
			if err := t.copyEntry(ctx, rel, now[rel]); err != nil {
				return true, err
			}
			t.copied[rel] = now[rel]
			continue
		}
		if err := t.removeCopy(rel); err != nil {
			return true, err
		}
		delete(t.copied, rel)
	}
	for _, rel := range slices.Sorted(maps.Keys(now)) {
		if t.copied[rel] != nil {
			continue
		}
		changed = true
		if err := t.copyEntry(ctx, rel, now[rel]); err != nil {
			return true, err
		}
		t.copied[rel] = now[rel]
	}
	return changed, nil
}

func (t *Tree) removeCopy(rel string) error {
	return beneath.In(t.To, filepath.Dir(rel), 0, func(dir string) error { return os.RemoveAll(filepath.Join(dir, filepath.Base(rel))) })
}

// ErrChanging means that a directory was changed during each pass of its copy.
var ErrChanging = errors.New("its files keep changing")

// maxPasses is how often Complete copies the changes.
const maxPasses = 5

// Complete calls Update until nothing has changed, and makes the copy durable.
func (t *Tree) Complete(ctx context.Context) error {
	for range maxPasses {
		changed, err := t.Update(ctx)
		if errors.Is(err, fs.ErrNotExist) && isDirectory(t.From) && isDirectory(t.To) {
			continue // an entry was removed during the pass
		} else if err != nil {
			return err
		}
		if !changed {
			return Sync(t.To)
		}
	}
	return fmt.Errorf("%s: %w", t.From, ErrChanging)
}

func isDirectory(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

func (t *Tree) copyEntry(ctx context.Context, rel string, info fs.FileInfo) error {
	if info.IsDir() {
		return beneath.In(t.To, rel, 0o700, func(made string) error { return SetOwnerAndMode(made, info) })
	}
	isLink := info.Mode().Type() == fs.ModeSymlink
	if !isLink && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a file, directory or link: remove it", filepath.Join(t.From, rel))
	}
	from, err := beneath.Subdir(t.From, filepath.Dir(rel), 0)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := beneath.Subdir(t.To, filepath.Dir(rel), 0)
	if err != nil {
		return err
	}
	defer to.Close()
	if isLink {
		return copyLink(from, to, info.Name())
	}
	var substitute func(*os.File) error
	if t.Substitute != nil {
		substitute = t.Substitute(rel)
	}
	src, err := beneath.Entry(from, info.Name(), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := beneath.Entry(to, info.Name(), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if substitute == nil {
		err = t.File(ctx, src, dst)
	} else if err = substitute(dst); err == nil {
		err = SetOwnerAndMode(beneath.Path(dst), info)
	}
	return errors.Join(err, dst.Close())
}

// copyLink copies a link between two open directories, with its owner, which decides whether it is followed.
func copyLink(from, to *os.File, name string) error {
	target, owner, err := beneath.ReadLink(from, name)
	if err != nil {
		return err
	}
	path := filepath.Join(beneath.Path(to), name)
	if err := os.Symlink(target, path); err != nil {
		return err
	}
	return os.Lchown(path, int(owner.Uid), int(owner.Gid))
}

// Sync makes a directory with all that it contains durable.
func Sync(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Type() == fs.ModeSymlink {
			return err
		}
		f, err := beneath.Peek(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

// Size returns the space that a file, or the entries of a directory, take, in bytes.
func Size(path string) (bytes int64, err error) {
	err = filepath.WalkDir(path, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512 // stat(2)
		}
		return err
	})
	return bytes, err
}
