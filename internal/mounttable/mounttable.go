// Package mounttable reads the kernel's mount table (proc_pid_mountinfo(5)). prometheus/procfs parses it; this
// package adds what that library leaves to the caller: unescaped paths, and the search for the mount of a path.
package mounttable

import (
	"strings"

	"github.com/prometheus/procfs"
)

// Mount is one entry of the mount table. Its paths and its source are unescaped.
type Mount struct {
	// Point is the mount point. Root is the directory of the file system that is mounted there.
	Point, Root string
	// Type is the type of the file system, such as "ext4" or "fuse.quorate". Source is its device or export.
	Type, Source string
	// Device is the device number, as "major:minor".
	Device string
	// Options has the options of both the mount and its file system. A flag has an empty value.
	Options map[string]string
}

// Has reports whether the mount or its file system has the option.
func (m Mount) Has(option string) bool {
	_, has := m.Options[option]
	return has
}

// Read returns the mounts of this process, in the order in which they were mounted.
func Read() ([]Mount, error) { return convert(procfs.GetMounts()) }

// ReadProcess returns the mounts of another process, which may be in another mount namespace.
func ReadProcess(pid int) ([]Mount, error) { return convert(procfs.GetProcMounts(pid)) }

// ReadAt is like Read, for a proc file system at another path.
func ReadAt(proc string) ([]Mount, error) {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return nil, err
	}
	return convert(fs.GetMounts())
}

func convert(entries []*procfs.MountInfo, err error) ([]Mount, error) {
	mounts := make([]Mount, len(entries))
	for i, e := range entries {
		for name, value := range e.SuperOptions {
			e.Options[name] = value
		}
		mounts[i] = Mount{
			Point: Unescape(e.MountPoint), Root: Unescape(e.Root), Type: e.FSType, Source: Unescape(e.Source),
			Device: e.MajorMinorVer, Options: e.Options,
		}
	}
	return mounts, err
}

// Containing returns the mount that contains a clean, absolute path without symbolic links. The path need not exist.
func Containing(mounts []Mount, path string) (found Mount, ok bool) {
	for _, m := range mounts { // a later mount hides an earlier one at the same mount point
		if strings.HasPrefix(path+"/", strings.TrimSuffix(m.Point, "/")+"/") && len(m.Point) >= len(found.Point) {
			found, ok = m, true
		}
	}
	return found, ok
}

var octalEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\043`, "#", `\134`, `\`)

// Unescape decodes the octal escapes in a field of the mount table or of /etc/fstab (getmntent(3)).
func Unescape(field string) string { return octalEscapes.Replace(field) }
