package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

const portal = "192.168.0.1:3260"

// refused runs a command that must be rejected for the given reason.
func refused(s *stage.Stage, node, why string, args ...string) {
	if _, errs, code := s.Ctl(node, args...); code == 0 || !strings.Contains(errs, why) {
		s.Fatalf("%v: exit %d, %s; want %q", args, code, errs, why)
	}
}

// reinstall wipes all of Quorate's state from a server.
func reinstall(s *stage.Stage, node string) {
	s.Kill(node)
	state := filepath.Join(s.Lab.NodeDir(node), "var")
	entries, err := os.ReadDir(state)
	s.Check(err)
	for _, e := range entries {
		s.Check(os.RemoveAll(filepath.Join(state, e.Name())))
	}
	s.Start(node)
	s.Answers(node)
}

// TestReinstalledServersReclaimLUNs checks that reinstalled servers report the old cluster's
// reservations, and remove them with --force. A rejected creation leaves the server unclustered.
func TestReinstalledServersReclaimLUNs(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add", "Cluster Disk 2")
	group := []string{"group", "create", "db", "--node", "s1"}
	disk := []string{"resource", "add", "db", "disk", "--type", "disk", "lun=LABR0003", "mount=/srv/db"}
	s.Must("s1", group...)
	s.Must("s1", append(disk, "format=ext4")...)
	s.Must("s1", "group", "start", "db")
	reinstall(s, "s1")
	reinstall(s, "s2")
	create := []string{"create", "--name", "new", "--node", "s1", "--node", "s2", "--portal", portal}
	refused(s, "s1", "it contains the witness of cluster", create...)
	refused(s, "s1", "this node is not in a cluster", "status")
	s.Must("s1", append(create, "--force")...)
	s.Must("s1", "csv", "enable")
	refused(s, "s1", `it contains the volume "Volume1" of cluster`, "csv", "add", "Cluster Disk 2")
	s.Must("s1", "csv", "add", "Cluster Disk 2", "--force")
	s.Must("s1", group...)
	refused(s, "s1", "it is reserved by", disk...)
	s.Must("s1", append(disk, "--force")...)
	if e := events(s, "s1", "disk-taken"); len(e) != 3 {
		t.Errorf("disk-taken events = %v, want 3", e)
	}
	// A former volume of this cluster can become its witness, and the former witness a volume.
	s.Must("s1", "csv", "remove", "Volume1")
	s.Must("s1", "quorum", "set", "node-and-disk-majority", "--witness", "Cluster Disk 2", "--force")
	s.Eventually("the former witness is free, and becomes a volume", func() error {
		if _, errs, code := s.Ctl("s1", "csv", "add", "Cluster Disk 1"); code != 0 {
			return errors.New(errs)
		}
		return nil
	})
}

// TestClonedServersAreDetected checks that two clones of one server image are rejected with a remedy, and
// can form a cluster after it is applied.
func TestClonedServersAreDetected(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Kill("s2")
	one, two := s.Lab.NodeDir("s1"), s.Lab.NodeDir("s2")
	own, err := os.ReadFile(filepath.Join(two, "machine-id"))
	s.Check(err)
	state := filepath.Join(two, "var")
	s.Check(os.RemoveAll(filepath.Join(state, "identity")))
	s.Check(os.CopyFS(filepath.Join(state, "identity"), os.DirFS(filepath.Join(one, "var", "identity"))))
	setID := func(text []byte) {
		s.Check(os.Remove(filepath.Join(two, "machine-id")))
		s.Check(os.WriteFile(filepath.Join(two, "machine-id"), text, 0o444))
	}
	copied, err := os.ReadFile(filepath.Join(one, "machine-id"))
	s.Check(err)
	setID(copied)
	name, err := os.ReadFile(filepath.Join(one, "var", "initiatorname"))
	s.Check(err)
	s.Check(os.WriteFile(filepath.Join(state, "initiatorname"), name, 0o644))
	s.Start("s2")
	s.Answers("s2")
	line := strings.TrimSpace(s.Must("s2", "node", "enroll"))
	for _, why := range []string{"the same identity", "the same machine-id", "the same iSCSI name"} {
		refused(s, "s1", why, "create", "--name", "c", "--node", "s1", "--node", line, "--portal", portal)
		if out, _, code := s.Ctl("s1", "validate", "--node", "s1", "--node", line); code != 6 || !strings.Contains(out, why) {
			t.Errorf("validate exited with %d, want 6 and %q:\n%s", code, why, out)
		}
	}
	refused(s, "s1", "this node is not in a cluster", "status")
	s.Must("s1", "create", "--name", "c", "--node", "s1")
	refused(s, "s1", "delete /var/lib/quorate", "node", "add", "--node", line)
	setID(own)
	reinstall(s, "s2")
	s.Must("s1", "node", "add", "--node", "s2")
}

// TestSingleNICSetup checks a single-NIC setup: the cluster's address is on the only network,
// which also leads to the SAN, and libvirt's bridge is ignored.
func TestSingleNICSetup(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	for _, node := range []string{"s1", "s2"} {
		if out, code := s.Sh(node, "ip link set br0 down && ip link set eth2 down && ip link add virbr0 type bridge && "+
			"ip addr add 192.168.122.1/24 dev virbr0 && ip link set virbr0 up"); code != 0 {
			t.Fatalf("creating the bridge virbr0 failed: %s", out)
		}
	}
	create := []string{"create", "--name", "c", "--node", "s1", "--node", "192.168.0.12", "--portal", portal, "--ip", "192.168.0.200"}
	refused(s, "s1", "192.168.0.12 and 192.168.0.12:7400 are the same server, s2", append(create, "--node", "192.168.0.12:7400")...)
	// An interrupted creation is resumed.
	refused(s, "s1", "run the same command again", append(create, "--witness", "Cluster Disk 9")...)
	s.Must("s1", create...)
	if nets := networks(s, "s1"); len(nets) != 1 || nets[storageNet].Role != "cluster-and-client" {
		t.Errorf("networks = %v, want one with the role cluster-and-client", nets)
	}
	if q, err := s.QuorumOf("s1"); err != nil || len(q.Voters()) != 3 {
		t.Errorf("quorum = %v, %v, want 3 voters", q, err)
	}
	refused(s, "s1", "is already in cluster c", create...)
}
