package scenarios

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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

var (
	replaceSection = regexp.MustCompile(`(?ms)^## Replace the SAN\n(.*?)^## `)
	manualCommand  = regexp.MustCompile(`(?m)^ {4,}(clusterctl .*)$`)
)

// commandsToReplaceSAN returns the lines of the manual's procedure.
func commandsToReplaceSAN() (lines []string, err error) {
	text, err := os.ReadFile("../../docs/san.md")
	if section := replaceSection.FindSubmatch(text); section != nil {
		for _, match := range manualCommand.FindAllSubmatch(section[1], -1) {
			lines = append(lines, string(match[1]))
		}
	}
	return lines, err
}

func TestManualHasTheCommandsToReplaceTheSAN(t *testing.T) {
	lines, err := commandsToReplaceSAN()
	for _, want := range []string{"san login", "quorum set", "csv drain", "csv remove", "disk remove", "san logout"} {
		if !strings.Contains(strings.Join(lines, "\n"), "clusterctl "+want) {
			t.Errorf("the procedure is %q (%v), want one with %s", lines, err, want)
		}
	}
}

func mustShOn(s *stage.Stage, node, line string) string {
	out, code := s.Sh(node, line)
	if code != 0 {
		s.Fatalf("%s on %s: exit status %d: %s", line, node, code, out)
	}
	return out
}

const (
	// isoOnVolume is the format of the path of the ISO image.
	isoOnVolume = "/ClusterStorage/%s/.media/tools.iso"
	// dataMark is written to the disk that the VM has on a second volume.
	dataMark = "on the second volume"
)

func sanReplaced(s *stage.Stage) {
	members := []string{"s1", "s2"}
	s.Must("s1", "create", "--name", stage.Cluster, "--ip", stage.Address, "--portal", lab.Portal, "--node", "s1", "--node", "s2")
	far := fillOldSAN(s)
	boots := len(s.Console().Boots)
	s.Check(s.Lab.StartNewSAN(context.Background()))

	lines, err := commandsToReplaceSAN()
	s.Check(err)
	for _, line := range lines {
		nodes := members[:1]
		if strings.HasSuffix(line, "# on each node") {
			nodes = members
		}
		for _, node := range nodes {
			s.Tell("%s# %s\n%s", node, line, mustShOn(s, node, "exec 2>&1; "+line))
		}
	}
	s.StopSAN()
	s.FollowToVolume("NewVolume")
	s.Counts()
	if n := len(s.Console().Boots); n != boots {
		s.Fatalf("the VM restarted %d times while the SAN was replaced", n-boots)
	}
	checkMovedContents(s, far)

	addNode(s, "s3", "s1")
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
	mustShOn(s, "s1", "{ head -c 32768 /dev/zero; printf '\\001CD001'; head -c 1015802 /dev/zero; } >/run/tools.iso")
	for _, line := range []string{
		"media add /run/tools.iso",
		"vm create " + stage.Machine + " --image " + stage.GuestImage() + " --memory 256MiB --iso tools.iso",
		"vm create gold --disk-size 16MiB --memory 64MiB --iso tools.iso",
		"vm template gold",
		"vm create retired --disk-size 16MiB --memory 64MiB",
		"csv add",
		"vm disk add retired --size 16MiB --volume " + secondVolume,
		"vm delete retired --yes",
		"vm disk add " + stage.Machine + " --size 16MiB --volume " + secondVolume,
	} {
		s.Must("s1", strings.Fields(line)...)
	}
	mustShOn(s, "s1", fmt.Sprintf("printf '%s' | dd of=$(echo /ClusterStorage/%s/%s@*/disk1.raw) conv=notrunc,fsync",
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
	has("the second disk", mustShOn(s, "s1", "head -c 64 /ClusterStorage/NewVolume/"+stage.Machine+"/disk1.raw"), dataMark)
	has("the list of QEMU's files", mustShOn(s, "s2", "ls -l /proc/$(cat /run/quorate/machines/"+stage.Machine+"/qemu.pid)/fd/"), iso)
	s.Must("s1", "vm", "clone", "gold", "silver")
	has("the clone of the template", s.Must("s1", "vm", "show", "silver"), iso)
	s.Must("s1", "trash", "restore", "retired")
	mustShOn(s, "s1", "ls /ClusterStorage/NewVolume/retired@*/disk1.raw")
	has("the restored VM", s.Must("s1", "vm", "disk", "list", "retired"), "/NewVolume/retired@")
	mustShOn(s, "s1", "ls /ClusterStorage/NewVolume/.replicas/"+siteB+"/branch/*/index.json")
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
