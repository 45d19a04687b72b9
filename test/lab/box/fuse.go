package box

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/mounts/mounttable"

	"golang.org/x/sys/unix"
)

// fuseMounts are the numbers of the FUSE connections that a process has mounted: the minor
// numbers of their devices (proc_pid_mountinfo(5), Documentation/filesystems/fuse.rst of Linux).
func fuseMounts(pid int) (connections []string) {
	mounts, _ := mounttable.ReadProcess(pid) // the process may have exited
	for _, m := range mounts {
		_, minor, _ := strings.Cut(m.Device, ":")
		if strings.HasPrefix(m.Type, "fuse") && m.Type != "fusectl" {
			connections = append(connections, minor)
		}
	}
	return connections
}

// ownFuseMounts is like fuseMounts, but omits the mounts that the box inherited from the host.
func ownFuseMounts(pid int) []string {
	outside := fuseMounts(os.Getpid())
	return slices.DeleteFunc(fuseMounts(pid), func(c string) bool { return slices.Contains(outside, c) })
}

// abortFuse aborts the FUSE connections of killed servers. A server that was unmounting a file system backed
// by one of its own files deadlocks, and would block every sync on the host.
func abortFuse(connections []string) {
	if len(connections) == 0 {
		return
	}
	dir, err := os.MkdirTemp("", "fusectl-")
	if err != nil {
		return
	}
	defer func() { _ = os.Remove(dir) }()
	if unix.Mount("none", dir, "fusectl", 0, "") != nil {
		return
	}
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	for _, c := range connections {
		_ = os.WriteFile(filepath.Join(dir, c, "abort"), []byte("1"), 0) // the FUSE connection may be gone
	}
}
