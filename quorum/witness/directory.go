package witness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ErrUnshared means that VMs of several nodes cannot share a directory's file system: it is local to one
// node, an unresponsive node keeps its locks forever, or a cache returns data that another node has
// overwritten.
var ErrUnshared = errors.New("this file system cannot be shared by the nodes")

// Shared refuses a directory with ErrUnshared unless it is on NFSv4, GFS2, OCFS2 or CephFS, mounted so that
// failed nodes are isolated: the lock on a VM's disk is broken when its node is unresponsive, and that node's
// later writes are refused. It returns the file system type.
func Shared(dir string) (kind string, err error) {
	real, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return "", err
	}
	if st, err := os.Stat(real); err != nil || !st.IsDir() {
		return "", errors.Join(fmt.Errorf("%s is not a directory", dir), err)
	}
	m, err := mountOf(real)
	if err != nil {
		return "", err
	}
	if err := m.shares(); err != nil {
		return "", fmt.Errorf("%s: %w", dir, err)
	}
	if strings.HasPrefix(m.Type, "nfs") {
		err = lostLocksStayLost(dir, ErrUnshared)
	}
	return m.Type, err
}

// shares returns the reason why nodes cannot share a mount for VMs, or nil.
func (m mountPoint) shares() error {
	refuse := func(format string, a ...any) error {
		return fmt.Errorf("%w: %s", ErrUnshared, fmt.Sprintf(format, a...))
	}
	const instead = "use NFSv4, GFS2, OCFS2 or CephFS"
	switch {
	case m.Has("ro"):
		return refuse("it is mounted read-only")
	case m.Type == "nfs4", m.Type == "nfs" && strings.HasPrefix(m.Options["vers"], "4"):
		return m.checkNFSOptions(refuse)
	case m.Type == "nfs":
		return refuse("NFS version %s has no leases: its server permanently keeps the lock of a failed node; mount it with vers=4.1 or later",
			m.Options["vers"])
	case m.Type == "gfs2" && m.Options["lockproto"] == "lock_nolock":
		return refuse("it is mounted with lock_nolock, which is for a single node")
	case m.Type == "ocfs2" && (m.Has("localflocks") || m.Options["heartbeat"] == "none"):
		return refuse("its locks are only local: mount it without localflocks and with its cluster's heartbeat")
	case slices.Contains([]string{"ceph", "gfs2", "ocfs2"}, m.Type):
		return nil
	case m.Type == "fuse.quorate":
		return refuse("it is already a cluster shared volume")
	case strings.HasPrefix(m.Type, "fuse"):
		return refuse("%s runs in user space and does not guarantee what happens to the locks of a failed node; %s", m.Type, instead)
	case m.Type == "cifs" || m.Type == "smb3":
		return refuse("the client of %s restores its locks after a lost connection, and caches writes; %s", m.Type, instead)
	}
	return refuse("%s is local to one node; %s", m.Type, instead)
}
