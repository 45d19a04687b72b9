package box

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"quorate/internal/mounttable"

	"golang.org/x/sys/unix"
)

// A box has a cgroup of its own (version 2), which is the whole tree to what is inside, as
// a machine's is.

// insideCgroup is where that is mounted inside.
const insideCgroup = "/sys/fs/cgroup"

// cgroup is the box's on the host, or nothing where the host has none.
func (b Box) cgroup() string {
	mounts, _ := mounttable.Read()
	for _, m := range mounts {
		if m.Type == "cgroup2" {
			return filepath.Join(m.Point, "lab"+strings.ReplaceAll(b.dir, "/", "-"))
		}
	}
	return ""
}

// bindCgroup puts the box's cgroup aside in the new root, before the host's is out of reach.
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

// aside is where a box's cgroup lies until /sys is there.
const aside = ".cgroup"

// mountCgroup puts it where it belongs.
func (r *rootfs) mountCgroup() error {
	if !r.bound {
		return nil
	}
	if err := unix.Mount("/"+aside, insideCgroup, "", unix.MS_MOVE, ""); err != nil {
		return err
	}
	return os.Remove("/" + aside)
}

// removeCgroup takes the box's cgroup away, when all that was in it is dead.
func (b Box) removeCgroup() {
	dir := b.cgroup()
	if dir == "" {
		return
	}
	for limit := time.Now().Add(time.Second); time.Now().Before(limit) && !removeTree(dir); {
		time.Sleep(time.Millisecond)
	}
}

// removeTree removes a cgroup and all below it, and tells whether it is gone.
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
