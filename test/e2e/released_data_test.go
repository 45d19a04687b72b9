package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestDataOfTheSecondReleaseIsUsable also has a VM with a saved state and a checkpoint with memory, with hardware that a boot no longer
// gives it.
func TestDataOfTheSecondReleaseIsUsable(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	a := stage.RaiseWith(t, 1, release.Programs(t, release.Second))
	useProtectionData := writeProtectionData(t, a)
	a.Must("s1", "vm", "create", "dc", "--os", "windows", "--firmware", "bios", "--memory", "64MiB", "--disk-size", "16MiB",
		"--network", "br0")
	mustRunAll(a, "vm add dc", "vm start dc", "checkpoint create dc --memory", "vm save dc")

	upgradeSingleNode(a)

	mustRunAll(a, "vm set dc --upgrade-devices", "vm start dc", "checkpoint revert dc --yes")
	if out := a.Must("s1", "vm", "show", "dc"); !strings.Contains(out, "After the next start  tablet") {
		t.Fatalf("vm show does not list the tablet as pending, so the VM has booted instead of resuming:\n%s", out)
	}
	mustRunAll(a, "vm stop dc --hard", "vm delete dc --yes")
	useProtectionData()
}

// writeProtectionData creates a cluster of one node and a second site, and lets them write a backup chain, a checkpoint, a replica and a
// backup of the cluster's settings. Call use after the upgrade of a: it upgrades the second site, and reads and continues each of them.
// The VM db is never started, so the test decides the content of its disk.
func writeProtectionData(t *testing.T, a *stage.Stage) (use func()) {
	dir := t.TempDir() // visible to all nodes
	target, settings := filepath.Join(dir, "nas"), filepath.Join(dir, "settings.backup")
	b, _ := a.Beside(1)
	a.Check(os.Mkdir(target, 0o700))
	for name, site := range map[string]*stage.Stage{stage.Cluster: a, "site-b": b} {
		site.Create("--name", name)
		site.Must("s1", "csv", "enable")
		site.Must("s1", "csv", "add")
	}
	a.Must("s1", "vm", "create", "db", "--memory", "128MiB", "--disk-size", "16MiB")
	a.Must("s1", "vm", "add", "db")
	a.Must("s1", "backup", "target", "add", target)
	first := writeDisk(a, dir, 0)
	a.Must("s1", "backup", "run", "db")
	second := writeDisk(a, dir, 1)
	a.Must("s1", "backup", "run", "db")
	enrollment := strings.TrimSpace(b.Must("s1", "replica", "peer", "enroll", "--address", b.AddressesAcross()))
	a.Must("s1", "replica", "peer", "add", enrollment, "--address", a.AddressesAcross())
	a.Must("s1", "replica", "enable", "db", "--to", "site-b", "--every", "1h")
	a.Must("s1", "replica", "sync", "db")
	a.Must("s1", "checkpoint", "create", "db", "--name", "old")
	a.Must("s1", "cluster", "backup", settings)

	return func() {
		upgradeSingleNode(b)
		a.Must("s1", "backup", "verify", "db")
		points := backupPoints(a, "db")
		if len(points) != 2 || points[1].Full {
			a.Fatalf("backup list = %+v, want a full and an incremental restore point", points)
		}
		for i, want := range []string{first, second} {
			name := fmt.Sprint("restored", i)
			a.Must("s1", "backup", "restore", "db@"+points[i].ID, "--as", name)
			sameDisk(a, name, want)
		}
		a.Must("s1", "vm", "clone", "db", "clone", "--from-checkpoint", "old")
		sameDisk(a, "clone", second)
		a.Must("s1", "checkpoint", "revert", "db", "old", "--yes")
		a.Must("s1", "checkpoint", "delete", "db", "--all")
		sameDisk(a, "db", second)
		third := writeDisk(a, dir, 2)
		a.Must("s1", "backup", "run", "db")
		a.Must("s1", "backup", "restore", "db", "--as", "continued")
		sameDisk(a, "continued", third)
		b.Must("s1", "replica", "failover", "db", "--yes", "--stay-off")
		sameDisk(b, "db", third)

		a.Must("s1", "cluster", "destroy", "--cluster-name", stage.Cluster)
		a.Must("s1", "cluster", "restore", settings, "--node", "s1", "--force")
		a.Must("s1", "vm", "show", "db")
	}
}

// mustRunAll runs commands of clusterctl on s1. Their arguments are separated by spaces.
func mustRunAll(s *stage.Stage, commands ...string) {
	for _, command := range commands {
		s.Must("s1", strings.Fields(command)...)
	}
}

// writeDisk fills one MiB of the disk of the VM db with random data, and returns the path of a copy of the disk.
func writeDisk(s *stage.Stage, dir string, mib int) (copied string) {
	copied = filepath.Join(dir, fmt.Sprint("disk-", mib))
	line := fmt.Sprintf("dd if=/dev/urandom of=%s bs=1M seek=%d count=1 conv=notrunc,fsync && cp %[1]s %[3]s",
		"/ClusterStorage/Volume1/db/disk0.raw", mib, copied)
	if out, code := s.Sh("s1", line); code != 0 {
		s.Fatalf("%s: exit status %d: %s", line, code, out)
	}
	return copied
}

func upgradeSingleNode(s *stage.Stage) {
	s.Upgrade("s1")
	awaitNewestFormat(s)
	s.Eventually("the volume is mounted", func() error {
		if out, code := s.Sh("s1", "mountpoint /ClusterStorage/Volume1"); code != 0 {
			return fmt.Errorf("exit status %d: %s", code, out)
		}
		return nil
	})
}
