package box

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quorate/host/mounts/mounttable"

	"golang.org/x/sys/unix"
)

// Each box has its own cgroup (version 2), which appears as the root of the hierarchy inside the box.

// insideCgroup is the cgroup mount point inside a box.
const insideCgroup = "/sys/fs/cgroup"

// cgroup returns the host path of the box's cgroup, or "" if the host has no cgroup v2.
func (b Box) cgroup() string {
	mounts, _ := mounttable.Read()
	for _, m := range mounts {
		if m.Type == "cgroup2" {
			return filepath.Join(m.Point, "lab"+strings.ReplaceAll(b.dir, "/", "-"))
		}
	}
	return ""
}

// bindCgroup binds the box's cgroup at a temporary path in the new root, while the host's hierarchy is still
// reachable.
func (r *rootfs) bindCgroup() error {
	if r.cgroup == "" {
		return nil
	}
	if err := os.Mkdir(r.cgroup, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil //nolint:nilerr // a host whose cgroups cannot be written to: the box has none
	}
	aside := filepath.Join(r.root, aside)
	if err := os.Mkdir(aside, 0o755); err != nil {
		return err
	}
	r.bound = true
	return unix.Mount(r.cgroup, aside, "", unix.MS_BIND, "")
}

// aside is the temporary mount point of a box's cgroup, until /sys is mounted.
const aside = ".cgroup"

// mountCgroup moves the cgroup mount to its final place.
func (r *rootfs) mountCgroup() error {
	if !r.bound {
		return nil
	}
	if err := unix.Mount("/"+aside, insideCgroup, "", unix.MS_MOVE, ""); err != nil {
		return err
	}
	return os.Remove("/" + aside)
}

// removeCgroup removes the box's cgroup once all its processes have exited.
func (b Box) removeCgroup() {
	dir := b.cgroup()
	if dir == "" {
		return
	}
	for limit := time.Now().Add(time.Second); time.Now().Before(limit) && !removeTree(dir); {
		time.Sleep(time.Millisecond)
	}
}

// removeTree removes a cgroup and its descendants, and reports whether it is gone.
func removeTree(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return true
	}
	for _, e := range entries {
		if e.IsDir() {
			removeTree(filepath.Join(dir, e.Name()))
		}
	}
	return unix.Rmdir(dir) == nil
}
