package witness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quorate/host/mounts/mounttable"
)

// ErrUnguarded means that a directory is on a file system that is not suitable for a witness: a
// host that has lost its lock could still write, or the lock of a failed host is never broken.
var ErrUnguarded = errors.New("this file system is not suitable for a witness")

// knobFile is the one setting of the kernel's NFS client that would make locks unsafe.
const knobFile = "/sys/module/nfs/parameters/recover_lost_locks"

// Guarded refuses a directory with ErrUnguarded unless it is on NFSv4, mounted in the one way that
// is safe for a witness. A lock there has a lease: the server breaks the lock of a client that is
// silent for longer than its lease. When the client returns, every write through the descriptor
// that had the lock fails (EIO).
func Guarded(dir string) error {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	if real, err = filepath.Abs(real); err != nil {
		return err
	}
	m, err := mountOf(real)
	if err != nil {
		return err
	}
	if err := m.guards(); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	return lostLocksStayLost(dir, ErrUnguarded)
}

// lostLocksStayLost refuses a directory on NFS if this node's client restores locks that the server
// has broken.
func lostLocksStayLost(dir string, refusal error) error {
	knob, err := os.ReadFile(knobFile)
	if err != nil {
		return fmt.Errorf("%s: cannot find out whether its NFS client restores lost locks: %w", dir, err)
	}
	if on := strings.TrimSpace(string(knob)); on != "N" && on != "0" {
		return fmt.Errorf("%s: %w: its NFS client restores locks that the server has broken (nfs.recover_lost_locks=%s): set this to 0",
			dir, refusal, on)
	}
	return nil
}

// mountPoint is a mount whose suitability is checked.
type mountPoint struct{ mounttable.Mount }

// mountOf returns the mount that contains a path without symbolic links.
func mountOf(path string) (mountPoint, error) {
	mounts, err := mounttable.Read()
	m, ok := mounttable.Containing(mounts, path)
	if err == nil && !ok {
		err = fmt.Errorf("the mount table has no entry for %s", path)
	}
	return mountPoint{m}, err
}

// guards returns why a mount is not safe for a witness, or nil.
func (m mountPoint) guards() error {
	refuse := func(format string, a ...any) error {
		return fmt.Errorf("%w: %s", ErrUnguarded, fmt.Sprintf(format, a...))
	}
	switch {
	case m.Type == "nfs4", m.Type == "nfs" && strings.HasPrefix(m.Options["vers"], "4"):
		return m.checkNFSOptions(refuse)
	case m.Type == "nfs":
		return refuse("NFS version %s has no leases: its server permanently keeps the lock of a failed host and accepts its late writes; "+
			"mount it with vers=4.1 or later", m.Options["vers"])
	case m.Type == "fuse.quorate":
		return refuse("a cluster shared volume needs the quorum for which the witness is needed; " +
			"use an NFSv4 export of a server outside the cluster")
	case strings.HasPrefix(m.Type, "fuse"):
		return refuse("%s runs in user space and does not guarantee what happens to the locks of a failed host; use NFSv4", m.Type)
	case m.Type == "cifs" || m.Type == "smb3":
		return refuse("the client of %s restores its locks after a lost connection, and caches writes; use NFSv4", m.Type)
	case slices.Contains([]string{"ceph", "gfs2", "ocfs2"}, m.Type):
		return refuse("it is not proven that %s refuses the writes of a host whose lock was broken; use NFSv4", m.Type)
	}
	return refuse("%s is local to one node; use an NFSv4 export that all nodes mount", m.Type)
}

// checkNFSOptions checks the options of an NFSv4 mount.
func (m mountPoint) checkNFSOptions(refuse func(string, ...any) error) error {
	local := m.Options["local_lock"]
	switch {
	case m.Has("ro"):
		return refuse("it is mounted read-only")
	case !m.Has("hard"):
		return refuse("it is not mounted hard: a write that was reported as failed may still take effect; mount it with hard")
	case m.Has("nolock"):
		return refuse("it is mounted with nolock, so its locks are only local")
	case local != "" && local != "none":
		return refuse("it is mounted with local_lock=%s, so its locks are only local; mount it with local_lock=none", local)
	}
	return nil
}
