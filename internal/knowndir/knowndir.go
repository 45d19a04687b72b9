// Package knowndir recognizes the directories that a node's configuration names and that may be mount points, so that nothing
// is written to the node's own disk while a share is not mounted.
//
// A directory gets a marker file with an ID when it is first seen. The node records that ID beside its other state, because the
// configuration is the node's own too. Calls hang as long as the directory's file system does.
package knowndir

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"

	"quorate/internal/bounded"
	"quorate/internal/durable"
	"quorate/internal/shell"
)

const markerFile = ".quorate-directory"

// record is what a node knows of a directory.
type record struct {
	Directory string `json:"directory"`
	ID        string `json:"id"`
	// MountPoint and Source are those of the file system that had the directory.
	MountPoint string `json:"mount_point"`
	Source     string `json:"source"`
}

// Check returns an error if dir is not the directory that the node with this state directory has used under that path. It
// accepts a new directory on the same file system, and one on a file system that was mounted over the old one.
func Check(stateDir, dir string) error {
	return check(stateDir, filepath.Clean(dir), procfs.GetMounts)
}

func check(stateDir, dir string, mounts func() ([]*procfs.MountInfo, error)) error {
	path := filepath.Join(stateDir, fmt.Sprintf("directory-%.8x.json", sha256.Sum256([]byte(dir))))
	var was record
	if text, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(text, &was) // a damaged record is replaced
	}
	marker := filepath.Join(dir, markerFile)
	id, _ := bounded.ReadFile(marker, bounded.Settings) // first, because this makes an automounter mount
	now := record{Directory: dir, ID: strings.TrimSpace(string(id))}
	all, err := mounts()
	if err != nil {
		return err
	}
	now.MountPoint, now.Source = mountOf(dir, all)
	sameMount := now.MountPoint == was.MountPoint && now.Source == was.Source
	mountedOver := now.MountPoint != was.MountPoint && contains(was.MountPoint, now.MountPoint)
	if was.ID != "" && now.ID != was.ID && !sameMount && !mountedOver {
		return fmt.Errorf("%s is not the directory that this node has used there: mount %s on %s again, or run `rm %s` if it was replaced on purpose",
			dir, was.Source, was.MountPoint, shell.Quote(path))
	}
	if now.ID == "" {
		if now.ID = rand.Text(); durable.Write(marker, []byte(now.ID+"\n"), 0o644) != nil {
			return nil //nolint:nilerr // it is missing or read-only, which a write reports better
		}
	}
	if now == was {
		return nil
	}
	text, err := json.Marshal(now)
	if err != nil {
		return err
	}
	_ = durable.Write(path, text, 0o600) // a full system disk must not keep the node from the directory; the next call retries
	return nil
}

func contains(parent, path string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(parent, "/")+"/")
}

// unescape undoes what the table of mounts does to a name (proc_pid_mountinfo(5), getmntent(3)).
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\043`, "#", `\134`, `\`)

// mountOf returns the mount that has a path, or that would have it if it existed.
func mountOf(path string, all []*procfs.MountInfo) (point, source string) {
	resolved, err := filepath.EvalSymlinks(path)
	for ; err != nil && path != filepath.Dir(path); resolved, err = filepath.EvalSymlinks(path) {
		path = filepath.Dir(path)
	}
	for _, m := range all { // a later mount hides an earlier one at the same place
		if at := unescape.Replace(m.MountPoint); contains(at, resolved) && len(at) >= len(point) {
			point, source = at, unescape.Replace(m.Source+strings.TrimSuffix(m.Root, "/"))
		}
	}
	return point, source
}
