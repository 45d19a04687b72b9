package nfs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/quorum/witness"
)

// version3 mounts NFS 3 without querying rpcbind, which has no registrations here.
const version3 = "vers=3,hard,port=2049,mountport=20048,mountproto=tcp"

// mounts tries each kind of mount of the export. A mount that is rejected for a witness must be rejected for
// a volume too.
func mounts(t *testing.T, c *client) {
	for _, m := range []struct {
		name, options, why string
		flags              uintptr
	}{
		{"4.2", plain, "", 0},
		{"4.1", "vers=4.1,hard", "", 0},
		{"4.0", "vers=4.0,hard", "", 0},
		{"synchronous", plain + ",noac,nosharecache", "", unix.MS_SYNCHRONOUS},
		// Version 4 ignores both options: its locks are always held by the server.
		{"nolock", plain + ",nosharecache,nolock", "", 0},
		{"local locks", plain + ",nosharecache,local_lock=all", "", 0},
		{"soft", "vers=4.2,soft", "not mounted hard", 0},
		{"softerr", "vers=4.2,softerr", "not mounted hard", 0},
		{"read-only", plain, "read-only", unix.MS_RDONLY},
		{"3", version3, "version 3 has no leases", 0},
		{"3 nolock", version3 + ",nolock", "version 3 has no leases", 0},
	} {
		dir := c.mount(t, m.name, m.options, m.flags)
		t.Logf("%s: %s", m.name, mountLine(t, dir))
		refused(t, m.name, dir, m.why)
	}
	good := filepath.Join(c.dir, "4.2")
	deep := filepath.Join(good, "deep down", "below")
	must(t, os.MkdirAll(deep, 0o755))
	refused(t, "below the mount", deep, "")
	bound := filepath.Join(c.dir, "bound")
	must(t, os.MkdirAll(bound, 0o755))
	must(t, unix.Mount(deep, bound, "", unix.MS_BIND, ""))
	refused(t, "bound", bound, "")
	for _, dir := range []string{filepath.Join(c.dir, "4.0"), deep, bound} {
		if got := witness.NewShare(witness.ShareOptions{Folder: dir}).LeaseTime(); got != leaseSeconds*time.Second {
			t.Errorf("the lease time of %s = %v, want the server's %d s", dir, got, leaseSeconds)
		}
	}
	must(t, os.Symlink(filepath.Join(c.dir, "3"), filepath.Join(good, "link")))
	refused(t, "a link to another mount", filepath.Join(good, "link"), "version 3 has no leases")

	const knob = "/sys/module/nfs/parameters/recover_lost_locks"
	must(t, write(knob, "Y"))
	refused(t, "locks that are taken back", good, "recover_lost_locks=Y")
	must(t, write(knob, "N"))
	refused(t, "locks that are not", good, "")
}

// refused compares a directory's error with the expected reason. An empty reason means no error.
func refused(t *testing.T, what, dir, why string) {
	t.Helper()
	_, shared := witness.Shared(dir)
	for err, sentinel := range map[error]error{witness.Guarded(dir): witness.ErrUnguarded, shared: witness.ErrUnshared} {
		if why == "" && err != nil || why != "" && (!errors.Is(err, sentinel) || !strings.Contains(err.Error(), why)) {
			t.Errorf("%s: got the error %v, want the reason %q", what, err, why)
		}
	}
}

// mountLine returns the kernel's mount table entry for dir.
func mountLine(t *testing.T, dir string) string {
	t.Helper()
	b, err := os.ReadFile("/proc/self/mountinfo")
	must(t, err)
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 4 && f[4] == strings.ReplaceAll(dir, " ", `\040`) {
			return strings.TrimSpace(line)
		}
	}
	return "no mount"
}
