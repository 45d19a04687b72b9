// Package mounttable reads the kernel's mount table (proc_pid_mountinfo(5)).
//
// It does not use prometheus/procfs, which fails the whole table if the options of one file system contain a space.
// Some drivers print a path there unescaped, and one such mount must not hide the volumes.
package mounttable

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
func Read() ([]Mount, error) { return ReadAt("/proc") }

// ReadProcess returns the mounts of another process, which may be in another mount namespace.
func ReadProcess(pid int) ([]Mount, error) { return read(fmt.Sprintf("/proc/%d/mountinfo", pid)) }

// ReadAt is like Read, for a proc file system at another path.
func ReadAt(proc string) ([]Mount, error) { return read(filepath.Join(proc, "self", "mountinfo")) }

func read(path string) ([]Mount, error) {
	table, err := os.ReadFile(path)
	return parse(string(table)), err
}

// parse skips a line that is no entry, such as the rest of an option with a line break.
func parse(table string) (mounts []Mount) {
	for line := range strings.SplitSeq(table, "\n") {
		before, after, _ := strings.Cut(line, " - ")
		// mount: ID, parent ID, device, root, mount point, options, optional fields. fs: type, source, options.
		mount, fs := strings.Split(before, " "), strings.SplitN(after, " ", 3)
		if len(mount) < 6 || len(fs) < 3 {
			continue
		}
		options := map[string]string{}
		for option := range strings.SplitSeq(mount[5]+","+fs[2], ",") {
			name, value, _ := strings.Cut(option, "=")
			options[name] = value
		}
		mounts = append(mounts, Mount{
			Point: Unescape(mount[4]), Root: Unescape(mount[3]), Type: fs[0], Source: Unescape(fs[1]), Device: mount[2], Options: options,
		})
	}
	return mounts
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

// SourceAt returns the source that was last mounted on a directory, or "".
func SourceAt(directory string) (source string, err error) {
	all, err := Read()
	for _, m := range all {
		if m.Point == directory {
			source = m.Source
		}
	}
	return source, err
}
