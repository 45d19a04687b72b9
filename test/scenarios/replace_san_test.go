package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/lab"
	"quorate/test/stage"
)

func sanReplacements() []scenario {
	return []scenario{{
		name: "replace-san", nodes: 3, fresh: true, play: sanReplaced,
		story: "the SAN is replaced by the manual's commands under a writing VM, with a template, an ISO image in use, a replica and " +
			"the trash; without the old SAN, a node is added and the cluster's settings are restored",
	}}
}

func TestManualHasTheCommandsToReplaceTheSAN(t *testing.T) {
	lines, err := stage.CommandsToReplaceSAN()
	for _, want := range []string{"san login", "quorum set", "csv drain", "csv remove", "disk remove", "san logout"} {
		if !strings.Contains(strings.Join(lines, "\n"), "clusterctl "+want) {
			t.Errorf("the procedure is %q (%v), want one with %s", lines, err, want)
		}
	}
}

const (
	// isoOnVolume is the format of the path of the ISO image.
	isoOnVolume = "/ClusterStorage/%s/.media/tools.iso"
	// dataMark is written to the disk that the VM has on a second volume.
	dataMark = "on the second volume"
)

func sanReplaced(s *stage.Stage) {
	s.Must("s1", "create", "--name", stage.Cluster, "--ip", stage.Address, "--portal", lab.Portal, "--node", "s1", "--node", "s2")
	far := fillOldSAN(s)
	s.ReplaceSAN("s1", "s2")
	checkMovedContents(s, far)

	s.AddNode("s3", "s1")
	s.Eventually("s3 has the new volume", func() error { return livesOnNewSAN(s, "s3") })
	s.Home("s3")
	s.Healthy()
	restoreSettings(s)
	s.Counts()
	s.Verify()
}

// fillOldSAN puts one of everything on two volumes, and returns the site whose replica is among it. The VM runs on s2, and the commands
// on s1.
func fillOldSAN(s *stage.Stage) (far *stage.Stage) {
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.MustSh("s1", "{ head -c 32768 /dev/zero; printf '\\001CD001'; head -c 1015802 /dev/zero; } >/run/tools.iso")
	for _, line := range []string{
		"media add /run/tools.iso",
		"vm create " + stage.Machine + " --image " + stage.GuestImage() + " --memory 256MiB --iso tools.iso",
		"vm create gold --disk-size 16MiB --memory 64MiB --iso tools.iso",
		"vm template gold",
		"vm create retired --disk-size 16MiB --memory 64MiB --no-add", // in a healthy cluster, each highly available VM runs
		"csv add",
		"vm disk add retired --size 16MiB --volume " + secondVolume,
		"vm delete retired --yes",
		"vm disk add " + stage.Machine + " --size 16MiB --volume " + secondVolume,
	} {
		s.Must("s1", strings.Fields(line)...)
	}
	s.MustSh("s1", fmt.Sprintf("printf '%s' | dd of=$(echo /ClusterStorage/%s/%s@*/disk1.raw) conv=notrunc,fsync",
		dataMark, secondVolume, stage.Machine))
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "move", stage.Machine, "--to", "s2")
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()

	far, _ = s.Beside(1)
	far.Create("--name", siteB)
	for _, line := range []string{"csv enable", "csv add", "vm create branch --disk-size 16MiB --memory 64MiB", "vm add branch"} {
		far.Must("s1", strings.Fields(line)...)
	}
	addresses := strings.Join(strings.Split(s.AddressesAcross(), ",")[:2], ",")
	enrolment := strings.TrimSpace(s.Must("s1", "replica", "peer", "enroll", "--address", addresses, "--volume", volume))
	far.Must("s1", "replica", "peer", "add", enrolment, "--address", far.AddressesAcross())
	far.Must("s1", "replica", "enable", "branch", "--every", "30s")
	far.Must("s1", "replica", "sync", "branch")
	return far
}

func livesOnNewSAN(s *stage.Stage, node string) error {
	if out, code := s.Sh(node, "ls /ClusterStorage/NewVolume/"+stage.Machine); code != 0 {
		return fmt.Errorf("%s does not see the VM: %s", node, out)
	}
	return nil
}

// checkMovedContents uses each thing that was on the old SAN.
func checkMovedContents(s *stage.Stage, far *stage.Stage) {
	has := func(what, got, want string) {
		if !strings.Contains(got, want) {
			s.Fatalf("%s lacks %q: %s", what, want, got)
		}
	}
	iso := fmt.Sprintf(isoOnVolume, "NewVolume")
	has("the second disk", s.MustSh("s1", "head -c 64 /ClusterStorage/NewVolume/"+stage.Machine+"/disk1.raw"), dataMark)
	has("the list of QEMU's files", s.MustSh("s2", "ls -l /proc/$(cat /run/quorate/machines/"+stage.Machine+"/qemu.pid)/fd/"), iso)
	s.Must("s1", "vm", "clone", "gold", "silver", "--no-add")
	has("the clone of the template", s.Must("s1", "vm", "show", "silver"), iso)
	s.Must("s1", "trash", "restore", "retired")
	s.MustSh("s1", "ls /ClusterStorage/NewVolume/retired@*/disk1.raw")
	has("the restored VM", s.Must("s1", "vm", "disk", "list", "retired"), "/NewVolume/retired@")
	s.MustSh("s1", "ls /ClusterStorage/NewVolume/.replicas/"+siteB+"/branch/*/index.json")
	far.Must("s1", "replica", "sync", "branch")
	s.Tell("%s", s.Must("s1", "replica", "points", "branch"))
}

// restoreSettings erases all nodes, and restores the cluster from a backup of its settings.
func restoreSettings(s *stage.Stage) {
	dir, err := os.MkdirTemp("", "backup")
	s.Check(err)
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "cluster.json")
	s.Must("s1", "cluster", "backup", file)
	before := settingsOf(s, file)
	eraseAndRestore(s, file)
	s.Must("s1", "cluster", "backup", file)
	if after := settingsOf(s, file); after != before {
		s.Fatalf("the restored settings differ; before:\n%s\nafter:\n%s", before, after)
	}
}
