// Package media stores ISO images and disk images as files in one directory.
//
// It owns the files, their names and the uploads: an upload is written under a hidden name, and appears when
// it is complete. clusterd calls it, authorizes the requests, and knows which VMs use an image.
//
// Caveats: other users may write to the directory too, so nothing is accessed by path: the directory is
// opened once, and each file relative to it, without following links. A process that uses an image holds a
// lock on it, as QEMU does on every node. Replacing or removing an image takes that lock first. Not every
// file system supports locks.
package media

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/internal/catalog"
)

var (
	// ErrExists means that a media file of that name exists.
	ErrExists = catalog.MediaExists.Err()
	// ErrInUse means that a VM or another program has the image open.
	ErrInUse = catalog.MediaInUse.Err()
	// ErrNoRoom means that there is not enough free space for the media file.
	ErrNoRoom = catalog.NotEnoughSpace.Err()
)

// Store is the directory.
type Store struct {
	Folder string
	// MayBeLink: the directory's name may be a link, because only root can create it.
	MayBeLink bool
}

// Medium is a media file (an ISO image or a disk image) in the directory.
type Medium struct {
	Name     string
	Size     int64 // in bytes
	Modified time.Time
	Kind     string
}

// Make creates the directory if it does not exist.
func (s Store) Make() error {
	if err := os.Mkdir(s.Folder, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("create the media directory: %w", err)
	}
	return nil
}

// open opens the directory.
func (s Store) open() (*os.File, error) {
	parent, name := filepath.Dir(s.Folder), filepath.Base(s.Folder)
	if s.MayBeLink {
		parent, name = s.Folder, "."
	}
	pinned, err := beneath.Subdir(parent, name, 0)
	if err != nil {
		return nil, fmt.Errorf("the media directory: %w", err)
	}
	defer pinned.Close()
	return beneath.Reopen(pinned, unix.O_RDONLY|unix.O_DIRECTORY)
}

// List returns all media sorted by name, or none if the directory does not exist.
func (s Store) List() ([]Medium, error) {
	dir, err := s.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	if err != nil {
		return nil, fmt.Errorf("read the media directory: %w", err)
	}
	slices.Sort(names)
	var out []Medium
	for _, name := range names {
		m, err := stat(dir, name)
		switch {
		case errors.Is(err, fs.ErrNotExist): // the file was removed concurrently, or is not a media file
		case err != nil:
			return nil, err
		default:
			out = append(out, m)
		}
	}
	return out, nil
}

// Stat returns one media file. The error is fs.ErrNotExist if there is none of that name.
func (s Store) Stat(name string) (Medium, error) {
	dir, err := s.open()
	if err != nil {
		return Medium{}, err
	}
	defer dir.Close()
	return stat(dir, name)
}

func stat(dir *os.File, name string) (Medium, error) {
	none := &fs.PathError{Op: "open", Path: dir.Name() + "/" + name, Err: fs.ErrNotExist}
	if CheckName(name) != nil {
		return Medium{}, none
	}
	var st unix.Stat_t
	if err := unix.Fstatat(int(dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return Medium{}, none
	}
	f, err := beneath.Entry(dir, name, unix.O_RDONLY, 0)
	if err != nil {
		return Medium{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Medium{}, err
	}
	kind, err := KindOf(f, info.Size())
	if err != nil {
		return Medium{}, fmt.Errorf("read %s: %w", f.Name(), err)
	}
	return Medium{Name: name, Size: info.Size(), Modified: info.ModTime(), Kind: kind}, nil
}

// Remove removes an image, unless it is in use.
func (s Store) Remove(name string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	dir, err := s.open()
	if err != nil {
		return err
	}
	defer dir.Close()
	held, err := hold(dir, name)
	if err != nil {
		return err
	}
	defer held.Close()
	if err := unix.Unlinkat(int(dir.Fd()), name, 0); err != nil {
		return catalog.RemovalFailed.Err(held.Name(), err)
	}
	return dir.Sync()
}

// hold locks a file until it is closed. The error is ErrInUse if another process holds a lock.
func hold(dir *os.File, name string) (*os.File, error) {
	f, err := beneath.Entry(dir, name, unix.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := lock(f); err != nil {
		return nil, errors.Join(catalog.WithCause.Err(f.Name(), err), f.Close())
	}
	return f, nil
}

// lock locks a whole file in the same way as QEMU locks parts of it (open file description locks,
// fcntl_locking(2)). On a file system without locks, the file is considered unlocked.
func lock(f *os.File) error {
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrInUse
	}
	return nil
}

// clean leaves the uploads in progress, which are locked.
func (s Store) clean(idle idleTime) error {
	dir, err := s.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	errs := []error{err}
	for _, name := range names {
		if strings.HasPrefix(name, partialPrefix) {
			errs = append(errs, removeIfAbandoned(dir, name, idle))
		}
		if !strings.HasPrefix(name, unfinished) {
			continue
		}
		held, err := hold(dir, name)
		if errors.Is(err, ErrInUse) || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = errors.Join(unix.Unlinkat(int(dir.Fd()), name, 0), held.Close())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
