package vmimport

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm/qemuimg"
)

// shown returns an absolute path as messages have it: in a source it is relative.
func (i *importer) shown(path string) string {
	if relative, err := filepath.Rel(i.within, path); i.within != "" && err == nil {
		return relative
	}
	return path
}

// pinNamed returns an O_PATH descriptor of a file or directory that the caller names, and its path.
func (i *importer) pinNamed(name string) (f *os.File, path string, err error) {
	if i.within == "" {
		if f, err = i.agent.OpenNamedOrDirectory(name, i.root); err != nil {
			return nil, "", err
		}
		if path, err = beneath.RealPath(f); err != nil {
			return nil, "", errors.Join(err, f.Close())
		}
		return f, path, nil
	}
	if f, err = i.pinInSource(name); err != nil {
		return nil, "", unreadable(name, err)
	}
	return f, filepath.Join(i.within, name), nil
}

// pinInSource pins a regular file or a directory. It follows no link, and opens no device.
func (i *importer) pinInSource(name string) (*os.File, error) {
	if !filepath.IsLocal(name) {
		return nil, fs.ErrNotExist
	}
	name = filepath.Clean(name)
	dir, err := beneath.Subdir(i.within, filepath.Dir(name), 0)
	if err != nil {
		return nil, withoutPath(err)
	}
	defer dir.Close()
	f, err := beneath.Entry(dir, filepath.Base(name), unix.O_PATH, 0)
	if _, failed := errors.AsType[unix.Errno](err); err == nil || failed {
		return f, withoutPath(err)
	}
	if f, err = beneath.Subdir(i.within, name, 0); err != nil {
		return nil, catalog.NeitherFileNorDisk.Err(name)
	}
	return f, nil
}

func (i *importer) pinDir(path string) (*os.File, error) {
	if i.within != "" {
		return beneath.Subdir(i.within, i.shown(path), 0)
	}
	if !i.root {
		return i.agent.OpenNamedOrDirectory(path, false)
	}
	return beneath.Dir(path)
}

// pinBelow returns a regular file by its path relative to dir, which neither names nor links can escape. It may not be open for reading.
func (i *importer) pinBelow(dir, name string) (*os.File, error) {
	if i.within != "" {
		if !filepath.IsLocal(name) {
			return nil, fs.ErrNotExist
		}
		shown := i.shown(filepath.Join(dir, name))
		f, err := i.pinInSource(shown)
		if err != nil {
			return nil, err
		}
		if beneath.CheckRegular(f) != nil {
			f.Close()
			return nil, catalog.NeitherFileNorDisk.Err(shown)
		}
		return f, nil
	}
	f, err := beneath.Open(dir, name, os.O_RDONLY, 0)
	if err != nil || i.root {
		return f, err
	}
	defer f.Close()
	// The directory may have been replaced since it was checked.
	realPath, err := beneath.RealPath(f)
	if err != nil {
		return nil, err
	}
	same, _, err := i.agent.OpenNamed(realPath, false)
	return same, err
}

// withoutPath returns the error of the system call, if there is one.
func withoutPath(err error) error {
	if errno, is := errors.AsType[unix.Errno](err); is {
		return errno
	}
	return err
}

// unreadable is the refusal of a file that cannot be opened.
func unreadable(name string, err error) error {
	if qemuimg.IsSharingViolation(err) {
		return lockHeld(name)
	}
	return rpcerr.Refused(catalog.FileUnreadable.Err(name, withoutPath(err)))
}
