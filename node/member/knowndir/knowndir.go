// Package knowndir recognizes the directories that a node's configuration names and that may be mount points, so that nothing
// is written to the node's own disk while a share is not mounted.
//
// A directory gets a marker file with an ID when it is first seen. The cluster's database records that ID for nodes that are new or
// reinstalled. The node also records it beside its other state, which needs neither quorum nor a recent database format. Calls hang as
// long as the directory's file system does.
package knowndir

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"quorate/host/files/durable"
	"quorate/host/mounts/mounttable"
	"quorate/internal/bounded"
	"quorate/internal/shell"
)

const markerFile = ".quorate-directory"

// fstab lists the file systems that should be mounted (fstab(5)).
const fstab = "/etc/fstab"

// Record describes the directory that a node found at a path.
type Record struct {
	Directory string `json:"directory"`
	ID        string `json:"id"`
	// MountPoint and Source identify the file system that contained the directory.
	MountPoint string `json:"mount_point"`
	Source     string `json:"source"`
	// Remote means that the file system is of a kind that several servers mount.
	Remote bool `json:"remote,omitempty"`
}

// remoteTypes are the types of shared file systems, as named in the mount table.
var remoteTypes = []string{
	"nfs", "nfs4", "cifs", "smb3", "ceph", "gfs2", "ocfs2", "lustre", "fuse.glusterfs", "fuse.ceph-fuse", "fuse.sshfs",
}

// Check returns an error if dir is not the directory that this node (identified by stateDir) used at that
// path before, or if a file system that /etc/fstab or the expected records list for dir is not mounted. It
// accepts a new directory on the same file system, and one on a file system that was mounted over the old
// one. The returned record has no ID while an automounter has mounted nothing.
func Check(stateDir, dir string, expected []Record) (Record, error) {
	configured, _ := bounded.ReadFile(fstab, bounded.Settings) // a server need not have an fstab
	return check(stateDir, filepath.Clean(dir), expected, string(configured), mounttable.Read)
}

func check(stateDir, dir string, expected []Record, configured string, mounts func() ([]mounttable.Mount, error)) (Record, error) {
	path := filepath.Join(stateDir, fmt.Sprintf("directory-%.8x.json", sha256.Sum256([]byte(dir))))
	var was Record
	if text, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(text, &was) // a damaged record is replaced
	}
	marker := filepath.Join(dir, markerFile)
	now := Record{Directory: dir, ID: readMarker(marker)} // first, because this makes an automounter mount
	all, err := mounts()
	if err != nil {
		return Record{}, err
	}
	resolved := resolve(dir)
	mount, _ := mounttable.Containing(all, resolved)
	now.MountPoint, now.Source = mount.Point, mount.Source+strings.TrimSuffix(mount.Root, "/")
	now.Remote = slices.Contains(remoteTypes, mount.Type)
	if err := cmp.Or(checkExpected(now, append([]Record{was}, expected...)), checkConfigured(now, resolved, configured)); err != nil {
		return Record{}, err
	}
	sameMount := now.MountPoint == was.MountPoint && now.Source == was.Source
	mountedOver := isAbove(was.MountPoint, now.MountPoint)
	switch {
	case was.ID != "" && now.ID != was.ID && !sameMount && !mountedOver:
		return Record{}, fmt.Errorf("%s is not the directory that this node has used there: mount %s on %s again, "+
			"or run `rm %s` if it was replaced on purpose", dir, was.Source, was.MountPoint, shell.Quote(path))
	case mount.Type == "autofs": // nothing can be written there
		return Record{}, nil
	// in the second case the marker was copied to the share, and the bare mount point still has it
	case now.ID == "", mountedOver && now.ID == was.ID:
		// A directory that is missing or read-only gets no marker, and is then known only by its file system.
		if now.ID = rand.Text(); durable.Write(marker, []byte(now.ID+"\n"), 0o644) != nil && sameMount {
			now.ID = cmp.Or(was.ID, now.ID)
		}
	}
	if now == was {
		return now, nil
	}
	text, err := json.Marshal(now)
	if err != nil {
		return Record{}, err
	}
	_ = durable.Write(path, text, 0o600) // a full system disk must not block the use of the directory; the next call retries
	return now, nil
}

// readMarker returns the ID in a marker, or an empty string. It follows no link: a user who can write to the share could otherwise have a
// file of this server copied into the database.
func readMarker(path string) string {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer f.Close()
	id, _ := bounded.Read(f, bounded.Settings) // an unreadable marker is replaced
	return strings.ToValidUTF8(strings.TrimSpace(string(id)), "")
}

// checkExpected fails if a directory is expected on a file system that is not mounted, unless it has the ID of that directory.
func checkExpected(now Record, expected []Record) error {
	expected = slices.DeleteFunc(expected, func(r Record) bool { return !isAbove(now.MountPoint, r.MountPoint) })
	if len(expected) == 0 || slices.ContainsFunc(expected, func(r Record) bool { return r.ID == now.ID }) {
		return nil
	}
	r := expected[0]
	return fmt.Errorf("%s is not the directory that the cluster knows: mount %s on %s, or run `echo %s > %s` to use this node's own disk",
		now.Directory, r.Source, r.MountPoint, shell.Quote(r.ID), shell.Quote(filepath.Join(now.Directory, markerFile)))
}

// checkConfigured fails if /etc/fstab lists a file system for the directory and that file system is not
// mounted.
func checkConfigured(now Record, resolved, configured string) error {
	for line := range strings.Lines(configured) {
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if at := filepath.Clean(mounttable.Unescape(fields[1])); contains(at, resolved) && isAbove(now.MountPoint, at) {
			return fmt.Errorf("the file system of %s is not mounted: mount %s on %s, or remove it from %s",
				now.Directory, mounttable.Unescape(fields[0]), at, fstab)
		}
	}
	return nil
}

// isAbove reports whether a mount point is a parent of another one. An empty one is unknown.
func isAbove(parent, point string) bool {
	return parent != "" && point != "" && parent != point && contains(parent, point)
}

func contains(parent, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(parent, "/")+"/")
}

// resolve follows the links in the part of a path that exists.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	} else if path == filepath.Dir(path) {
		return path
	}
	return filepath.Join(resolve(filepath.Dir(path)), filepath.Base(path))
}
