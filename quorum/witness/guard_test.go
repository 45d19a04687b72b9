package witness

import (
	"errors"
	"strings"
	"testing"

	"quorate/host/mounts/mounttable"
)

// TestGuardedAcceptsOnlySafeFileSystems checks that each unsuitable mount is refused with its reason.
func TestGuardedAcceptsOnlySafeFileSystems(t *testing.T) {
	const good = "rw,relatime,vers=4.2,rsize=1048576,hard,proto=tcp,timeo=600,local_lock=none,addr=10.0.0.1"
	for _, c := range []struct{ kind, options, why string }{
		{"nfs4", good, ""},
		{"nfs4", strings.Replace(good, "4.2", "4.0", 1), ""},
		{"nfs", good, ""},
		{"nfs", strings.Replace(good, "4.2", "3", 1), "version 3 has no leases"},
		{"nfs4", strings.Replace(good, "hard", "soft", 1), "not mounted hard"},
		{"nfs4", strings.Replace(good, "hard", "softerr", 1), "not mounted hard"},
		{"nfs4", strings.Replace(good, "local_lock=none", "local_lock=posix", 1), "local_lock=posix"},
		{"nfs4", strings.Replace(good, "local_lock=none", "local_lock=all", 1), "only local"},
		{"nfs4", good + ",nolock", "nolock"},
		{"nfs4", "ro," + good, "read-only"},
		{"fuse.quorate", "rw,user_id=0", "needs the quorum"},
		{"fuse.sshfs", "rw", "user space"},
		{"cifs", "rw,vers=3.1.1,cache=strict", "restores its locks"},
		{"ceph", "rw", "not proven"},
		{"gfs2", "rw", "not proven"},
		{"ext4", "rw", "local to one node"},
		{"tmpfs", "rw", "local to one node"},
	} {
		m := mountWith(c.kind, c.options)
		switch err := m.guards(); {
		case c.why == "" && err != nil:
			t.Errorf("guards(%s, %s) = %v, want nil", c.kind, c.options, err)
		case c.why != "" && (!errors.Is(err, ErrUnguarded) || !strings.Contains(err.Error(), c.why)):
			t.Errorf("guards(%s, %s) = %v, want ErrUnguarded with %q", c.kind, c.options, err, c.why)
		}
	}
}

func mountWith(fsType, options string) mountPoint {
	m := mounttable.Mount{Type: fsType, Options: map[string]string{}}
	for option := range strings.SplitSeq(options, ",") {
		name, value, _ := strings.Cut(option, "=")
		m.Options[name] = value
	}
	return mountPoint{m}
}

func TestLocalDirectoryIsRefused(t *testing.T) {
	if err := Guarded(t.TempDir()); !errors.Is(err, ErrUnguarded) {
		t.Errorf("Guarded of a local directory = %v, want ErrUnguarded", err)
	}
}

// TestSharedAcceptsOnlyClusterFileSystems checks that each file system that nodes cannot share is refused
// by name.
func TestSharedAcceptsOnlyClusterFileSystems(t *testing.T) {
	const nfs = "rw,relatime,vers=4.2,hard,proto=tcp,local_lock=none,addr=10.0.0.1"
	for _, c := range []struct{ kind, options, why string }{
		{"nfs4", nfs, ""},
		{"ceph", "rw,name=admin", ""},
		{"gfs2", "rw,lockproto=lock_dlm", ""},
		{"ocfs2", "rw,heartbeat=local", ""},
		{"nfs", strings.Replace(nfs, "4.2", "3", 1), "version 3 has no leases"},
		{"nfs4", strings.Replace(nfs, "hard", "soft", 1), "not mounted hard"},
		{"nfs4", strings.Replace(nfs, "local_lock=none", "local_lock=all", 1), "only local"},
		{"ceph", "ro,name=admin", "read-only"},
		{"gfs2", "rw,lockproto=lock_nolock", "lock_nolock"},
		{"ocfs2", "rw,heartbeat=none", "only local"},
		{"fuse.quorate", "rw", "already a cluster shared volume"},
		{"fuse.ceph-fuse", "rw", "fuse.ceph-fuse runs in user space"},
		{"cifs", "rw", "restores its locks"},
		{"ext4", "rw", "ext4 is local to one node"},
	} {
		m := mountWith(c.kind, c.options)
		switch err := m.shares(); {
		case c.why == "" && err != nil:
			t.Errorf("shares(%s, %s) = %v, want nil", c.kind, c.options, err)
		case c.why != "" && (!errors.Is(err, ErrUnshared) || !strings.Contains(err.Error(), c.why)):
			t.Errorf("shares(%s, %s) = %v, want ErrUnshared with %q", c.kind, c.options, err, c.why)
		}
	}
	if _, err := Shared(t.TempDir()); !errors.Is(err, ErrUnshared) {
		t.Errorf("Shared of a local directory = %v, want ErrUnshared", err)
	}
}
