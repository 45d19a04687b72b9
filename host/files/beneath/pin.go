package beneath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Pin returns an O_PATH descriptor of whatever a path leads to, and its path without links and "..". No driver of a
// device sees such a descriptor. The caller judges the file, and then uses [Reopen].
func Pin(path string) (f *os.File, realPath string, err error) {
	if f, err = openAt(nil, path, path, unix.O_PATH, 0); err != nil {
		return nil, "", err
	}
	if realPath, err = RealPath(f); err != nil {
		return nil, "", errors.Join(err, f.Close())
	}
	return f, realPath, nil
}

// Path returns a path that leads this process to an open file, even if the file's name now refers to another.
func Path(f *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", f.Fd()) }

// RealPath returns where an open file is, without links.
func RealPath(f *os.File) (string, error) { return os.Readlink(Path(f)) }

// Reopen opens an open or pinned file again, with other flags.
func Reopen(f *os.File, flags int) (*os.File, error) {
	return openAt(nil, Path(f), f.Name(), flags|neverWait, 0)
}

// Peek opens a file, directory or disk wherever its path leads, for a caller that neither changes nor reveals its content.
// It refuses pipes and the other devices, whose opening alone may block or have an effect, as that of a watchdog does.
func Peek(path string) (*os.File, error) {
	pinned, err := openAt(nil, path, path, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer pinned.Close()
	info, err := pinned.Stat()
	if err != nil {
		return nil, err
	}
	if kind := info.Mode().Type(); kind != 0 && kind != fs.ModeDir && kind != fs.ModeDevice {
		return nil, CheckRegular(pinned)
	}
	return Reopen(pinned, os.O_RDONLY)
}

// CheckPublic refuses a file that some user of the node could not read, because of its mode or that of a directory above it.
func CheckPublic(f *os.File) error {
	const othersRead, othersSearch = 0o004, 0o001
	info, err := f.Stat()
	if err != nil {
		return err
	}
	path, err := RealPath(f)
	if err != nil {
		return err
	}
	if info.Mode()&othersRead == 0 {
		return fmt.Errorf("not everybody may read %s (chmod o+r)", path)
	}
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		dir, err := os.Lstat(path)
		if err != nil {
			return err
		}
		if !dir.IsDir() || dir.Mode()&othersSearch == 0 {
			return fmt.Errorf("not everybody may enter %s (chmod o+x)", path)
		}
	}
	return nil
}
