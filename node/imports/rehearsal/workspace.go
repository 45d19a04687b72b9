package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"quorate/node/member"
	"quorate/resources/vm"
)

// workspace is the part of a node's run directory that has all files of rehearsed VMs.
type workspace string

func workspaceOf(m *member.Member) workspace {
	return workspace(filepath.Join(m.Server.Opt.RunDir, "rehearsals"))
}

// machines is the run directory of the VMs' host.
func (w workspace) machines() string { return filepath.Join(string(w), "machines") }

// tmpfs has all that a VM can write: its overlays, its TPM and its logs. packaging/apparmor/swtpm depends on the path.
func (w workspace) tmpfs(name string) string { return filepath.Join(string(w), "memory", name) }

func (w workspace) mount(name string, size int64) error {
	dir := w.tmpfs(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	const flags = unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("quorate-rehearsal", dir, "tmpfs", flags, fmt.Sprintf("size=%d,nr_inodes=1024,mode=0700", size)); err != nil {
		return &os.PathError{Op: "mount", Path: dir, Err: err}
	}
	return nil
}

// isFull reports whether a write may have failed for lack of space. A large one can fail before all space is used.
func (w workspace) isFull(name string) bool {
	var s unix.Statfs_t
	return unix.Statfs(w.tmpfs(name), &s) == nil && s.Bavail < s.Blocks/4
}

// remove removes the files of a VM that has no process.
func (w workspace) remove(name string) error {
	// Removing the mount point also frees the copies of the mount in other namespaces (mount_namespaces(7), "Restrictions").
	_ = unix.Unmount(w.tmpfs(name), unix.MNT_DETACH) // if it stays mounted, the removal fails
	return errors.Join(os.RemoveAll(w.tmpfs(name)), os.RemoveAll(filepath.Join(w.machines(), name)))
}

// sweep removes what a killed clusterd has left. No rehearsal may be running.
func (w workspace) sweep(ctx context.Context) error {
	host, err := vm.NewHost(vm.Options{RunDir: w.machines()})
	if err != nil {
		return err
	}
	machines, _, err := host.Find(nil) // this kills the TPMs of the VMs that have exited
	for _, machine := range machines {
		err = errors.Join(err, machine.Kill(ctx))
	}
	mounts, _ := os.ReadDir(w.tmpfs("")) // usually it does not exist
	for _, mount := range mounts {
		err = errors.Join(err, w.remove(mount.Name()))
	}
	return errors.Join(err, os.RemoveAll(string(w)))
}
