package beneath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"quorate/host/mounts/mounttable"
)

// maxLinks limits the links in a path, as the kernel does (path_resolution(7)).
const maxLinks = 40

// LinkError is the refusal to follow a symbolic link.
type LinkError struct {
	Link string
	why  string // continues the sentence
}

func (e *LinkError) Error() string { return e.Link + " is a link" + e.why }

// Unwrap returns the error of the kernel for a link that it may not follow.
func (e *LinkError) Unwrap() error { return unix.ELOOP }

// Dir returns an O_PATH descriptor of a directory. It follows only links that belong to root or to this process's user.
// The owner of a link proves nothing on a file system that was written elsewhere, such as a volume or the disk of a group.
// So a link there must also lead to the same mount.
func Dir(path string) (*os.File, error) { return new(walker).walk(nil, path, 0) }

// MakeDir is like [Dir], and creates the missing directories.
func MakeDir(path string, perm fs.FileMode) (*os.File, error) {
	return new(walker).walk(nil, path, perm)
}

// walker resolves one path.
type walker struct {
	noLinks  bool
	followed int
}

// walk opens a directory, one component at a time. A relative path begins at from; nil is the working directory.
func (w *walker) walk(from *os.File, path string, create fs.FileMode) (*os.File, error) {
	start, shown := ".", "."
	if filepath.IsAbs(path) {
		start, shown = "/", "/"
	} else if from != nil {
		shown = from.Name()
	}
	dir, err := openAt(from, start, shown, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	for _, name := range components(path) {
		next, err := w.enter(dir, name, create)
		_ = dir.Close() // nothing was written
		if err != nil {
			return nil, err
		}
		dir = next
	}
	return dir, nil
}

func components(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// enter opens an entry of a directory, which must be a directory too.
func (w *walker) enter(dir *os.File, name string, create fs.FileMode) (*os.File, error) {
	shown := filepath.Join(dir.Name(), name)
	next, err := openAt(dir, name, shown, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) && create != 0 {
		if err := unix.Mkdirat(int(dir.Fd()), name, uint32(create.Perm())); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, &fs.PathError{Op: "mkdir", Path: shown, Err: err}
		}
		return w.enter(dir, name, 0)
	}
	if !errors.Is(err, unix.ENOTDIR) {
		return next, err
	}
	link, err := openAt(dir, name, shown, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer link.Close()
	return w.follow(dir, link)
}

// follow opens the directory to which an entry of dir leads, if the entry is a link that may be followed.
func (w *walker) follow(dir, link *os.File) (*os.File, error) {
	var st unix.Stat_t
	var system unix.Statfs_t
	if err := unix.Fstat(int(link.Fd()), &st); err != nil {
		return nil, &fs.PathError{Op: "stat", Path: link.Name(), Err: err}
	}
	w.followed++
	switch {
	case st.Mode&unix.S_IFMT != unix.S_IFLNK:
		return nil, &fs.PathError{Op: "open", Path: link.Name(), Err: unix.ENOTDIR}
	case w.noLinks:
		return nil, &LinkError{link.Name(), ": replace it by the directory itself"}
	case st.Uid != 0 && int(st.Uid) != os.Geteuid():
		return nil, &LinkError{link.Name(), " that root has not created: name the directory itself"}
	case w.followed > maxLinks:
		return nil, &LinkError{link.Name(), fmt.Sprintf(" in a chain of more than %d: name the directory itself", maxLinks)}
	case unix.Fstatfs(int(dir.Fd()), &system) == nil && system.Type == unix.PROC_SUPER_MAGIC:
		// The text of such a link may not say where it leads (symlink(7), "Magic links").
		return openAt(dir, filepath.Base(link.Name()), link.Name(), unix.O_PATH|unix.O_DIRECTORY, 0)
	}
	text, err := textOf(link)
	if err != nil {
		return nil, err
	}
	table, err := mounttable.Read()
	if err != nil {
		return nil, err
	}
	from, err := mountOf(table, dir)
	if err != nil {
		return nil, err
	}
	target, err := w.walk(dir, text, 0)
	if !writtenElsewhere(table, from.device) {
		return target, err
	}
	leaves := &LinkError{link.Name(), " that leads to no directory on its own disk or volume: name the directory itself"}
	if err != nil { // which must not tell what the node has
		return nil, leaves
	}
	if to, err := mountOf(table, target); err != nil || to != from {
		return nil, errors.Join(leaves, target.Close())
	}
	return target, nil
}

// textOf reads a link that was opened with O_PATH.
func textOf(link *os.File) (string, error) {
	text := make([]byte, unix.PathMax)
	n, err := unix.Readlinkat(int(link.Fd()), "", text)
	if err != nil {
		return "", &fs.PathError{Op: "readlink", Path: link.Name(), Err: err}
	}
	return string(text[:n]), nil
}

// ReadLink returns the text and the status of a link in an open directory. Both are of the same link, even if its name is reused.
func ReadLink(dir *os.File, name string) (text string, st unix.Stat_t, err error) {
	link, err := openAt(dir, name, filepath.Join(dir.Name(), name), unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return "", st, err
	}
	defer link.Close()
	if err := unix.Fstat(int(link.Fd()), &st); err != nil {
		return "", st, &fs.PathError{Op: "stat", Path: link.Name(), Err: err}
	}
	text, err = textOf(link)
	return text, st, err
}

// mountID tells mounts apart, also two of one file system.
type mountID struct{ device, point string }

func mountOf(table []mounttable.Mount, dir *os.File) (mountID, error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return mountID{}, &fs.PathError{Op: "stat", Path: dir.Name(), Err: err}
	}
	path, err := RealPath(dir)
	mount, _ := mounttable.Containing(table, path)
	return mountID{device: fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)), point: mount.Point}, err
}

// sharedTypes are the beginnings of the types of file systems that other computers can write.
var sharedTypes = []string{"fuse", "nfs", "cifs", "smb", "ceph", "gfs2", "ocfs2", "lustre", "gpfs", "9p", "virtiofs"}

// writtenElsewhere reports whether the file system on a device is shared, or is in an image, as the disks of groups are.
// The node's root file system is its own in any case.
func writtenElsewhere(table []mounttable.Mount, device string) bool {
	const loopDevices = "7:" // Documentation/admin-guide/devices.txt of Linux
	elsewhere := strings.HasPrefix(device, loopDevices)
	for _, m := range table {
		if m.Device != device {
			continue
		}
		if m.Point == "/" {
			return false
		}
		elsewhere = elsewhere || slices.ContainsFunc(sharedTypes, func(t string) bool { return strings.HasPrefix(m.Type, t) })
	}
	return elsewhere
}

// Canonical returns a path as the kernel's tables spell it, with the links on the node's own file systems resolved. It
// does not access volumes and the disks of groups, which may hang. The path need not exist.
func Canonical(table []mounttable.Mount, path string) string {
	path, _ = filepath.Abs(path) // fails only for a relative path without a working directory
	at, rest := "/", components(path)
	for links := 0; len(rest) > 0 && links <= maxLinks; {
		at, rest = filepath.Join(at, rest[0]), rest[1:]
		if mount, _ := mounttable.Containing(table, at); mount.Point == at && writtenElsewhere(table, mount.Device) {
			break
		}
		to, err := os.Readlink(at)
		if err != nil {
			continue
		}
		links++
		at = filepath.Dir(at)
		if filepath.IsAbs(to) {
			at = "/"
		}
		rest = append(components(to), rest...)
	}
	return filepath.Join(at, filepath.Join(rest...))
}
