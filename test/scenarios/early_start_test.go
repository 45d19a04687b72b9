package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"quorate/test/stage"
)

// earlyStartScenarios run a VM while its disks are copied from a restore point.
func earlyStartScenarios() []scenario {
	return []scenario{{
		name: "restore-started", nodes: 2, fresh: true, quick: true, play: restoreStarted,
		story: "a VM runs from an encrypted restore point, and loses its clusterd, its node and the target during the copy",
	}, {
		name: "site-failover-started", nodes: 2, fresh: true, play: siteFailoverStarted,
		story: "a VM runs from its replica at once, and its node loses its power during the copy",
	}}
}

// slowCopy makes the copy of the guest's system last for about half a minute.
var slowCopy = []string{"--no-wait", "--bandwidth", "512KiB"}

// copyPercent returns the progress of the copy of the VM's disks, or -1 if there is none.
func copyPercent(s *stage.Stage, node string) int {
	var tasks []struct {
		Operation, State string
		Percent          int
	}
	s.Check(json.Unmarshal([]byte(s.Must(node, "task", "list", "-o", "json")), &tasks))
	for _, t := range tasks {
		if t.Operation == "disk-copy" && (t.State == "running" || t.State == "waiting") {
			return t.Percent
		}
	}
	return -1
}

func awaitStatus(s *stage.Stage, node, text string) {
	s.Eventually("status says "+text, func() error {
		if out, _, _ := s.Ctl(node, "status"); !strings.Contains(out, text) {
			return errors.New(out)
		}
		return nil
	})
}

// awaitPlainDisks waits until the copy and the merge have ended.
func awaitPlainDisks(s *stage.Stage, node string) {
	s.Eventually("the VM has a plain disk", func() error {
		out, _ := s.Sh(node, "ls /ClusterStorage/"+volume+"/"+stage.Machine+"/checkpoints")
		if strings.TrimSpace(out) != "index.json" {
			return fmt.Errorf("the copy is at %d %%, and the directory checkpoints has %s", copyPercent(s, node), out)
		}
		return nil
	})
}

// systemSum returns the checksum of the part of the VM's disk to which the guest does not write.
func systemSum(s *stage.Stage) string {
	out, _ := s.Sh("s1", "head -c 64M /ClusterStorage/"+volume+"/"+stage.Machine+"/disk0.raw | sha256sum")
	return out
}

func restoreStarted(s *stage.Stage) {
	s.Create()
	s.Furnish()
	target, key := filepath.Join(s.Lab.Dir(), "nas"), filepath.Join(s.Lab.Dir(), "backup.key")
	s.Check(os.Mkdir(target, 0o700))
	public := regexp.MustCompile(`age1\w+`).FindString(s.Must("s1", "backup", "key", key))
	s.Must("s1", "backup", "target", "add", target, "--encrypt-to", public)
	s.Must("s1", "vm", "stop", stage.Machine)
	point := regexp.MustCompile(stage.Machine + `@[\d-]+`).FindString(s.Must("s1", "backup", "run", stage.Machine))
	system := systemSum(s)

	restore := []string{"backup", "restore", point, "--replace", "--yes", "--start", "--key-file", key}
	s.Tell("%s", s.Must("s2", append(restore, slowCopy...)...))
	s.Counts()
	refusedWith(s, "still being copied", "backup", "remove", point)
	refusedWith(s, "the copy of the disks", "live-migrate", stage.Machine)
	refusedWith(s, "the copy of the disks", "checkpoint", "create", stage.Machine)

	abandonCopy(s, point, key)

	owner, _, _ := s.MustStatus("s1").Owner()
	other := s.Other(owner)
	s.Signal(owner, "clusterd", syscall.SIGKILL)
	s.StartDaemon(owner, "clusterd")
	s.Healthy()
	s.Counts()

	before := copyPercent(s, other)
	if before <= 0 {
		s.Fatalf("the copy is at %d %%, want it begun and not ended", before)
	}
	s.Kill(owner)
	awaitStatus(s, other, "clusterctl backup unlock "+stage.Machine)
	s.Check(os.Rename(target, target+".away"))
	s.Must(other, "backup", "unlock", stage.Machine, "--key-file", key)
	awaitStatus(s, other, target)
	s.Check(os.Rename(target+".away", target))
	s.Counts()
	if now := copyPercent(s, other); now >= 0 && now < before {
		s.Fatalf("the copy went back from %d to %d %%", before, now)
	}
	s.Start(owner)
	awaitPlainDisks(s, other)
	s.Counts()
	s.Healthy()
	s.Home(owner)
	s.Verify()
	if now := systemSum(s); now != system {
		s.Fatalf("the restored system has the checksum %s, want %s", now, system)
	}
	s.Must("s1", "backup", "remove", point)
}

// abandonCopy deletes a second VM whose disks are not copied yet.
func abandonCopy(s *stage.Stage, point, key string) {
	s.Must("s1", append([]string{"backup", "restore", point, "--as", "other", "--start", "--key-file", key}, slowCopy...)...)
	s.Must("s1", "vm", "stop", "other", "--hard")
	refusedWith(s, "the copy of the disks", "vm", "clone", "other", "third")
	s.Must("s1", "vm", "delete", "other", "--yes")
	s.Eventually("no node keeps its key", func() error {
		for _, node := range s.Lab.Nodes() {
			if _, code := s.Sh(node, "test -e /run/quorate/machines-sources/other"); code == 0 {
				return errors.New(node + " does")
			}
		}
		return nil
	})
}

func siteFailoverStarted(a *stage.Stage) {
	b, _ := twoSites(a, 2, "1h")
	a.Must("s1", "vm", "stop", stage.Machine)
	a.Must("s1", "replica", "sync", stage.Machine)
	b.Tell("%s", b.Must("s1", append([]string{"replica", "failover", stage.Machine, "--yes", "--force"}, slowCopy...)...))
	b.Counts()
	if percent := copyPercent(b, "s1"); percent < 0 {
		b.Fatalf("the copy has already ended")
	}
	refusedWith(b, "still being copied", "replica", "disable", stage.Machine)
	owner, _, epoch := b.MustStatus("s1").Owner()
	b.Kill(owner)
	b.MovedTo(b.Other(owner), epoch)
	b.Counts()
	b.Start(owner)
	awaitPlainDisks(b, b.Other(owner))
	b.Healthy()
	b.Counts()
	b.Must("s1", "vm", "stop", stage.Machine)
	nothingLost(b, a, b)
}
