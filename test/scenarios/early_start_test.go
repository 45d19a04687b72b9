package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/stage"
)

// earlyStartScenarios run a VM while its disks are copied from a restore point.
func earlyStartScenarios() []scenario {
	return []scenario{{
		name: "restore-started", nodes: 2, fresh: true, play: restoreStarted,
		story: "a VM runs from an encrypted restore point, and loses its clusterd, its node and the target during the copy",
	}, {
		name: "import-started", nodes: 2, fresh: true, holds: true, play: importStarted,
		story: "a VM runs from its files on an ssh server, which goes away and changes them during the copy",
	}}
}

// slowCopy makes the copy of the guest's system last for about a minute, which outlasts its boot on a busy host.
var slowCopy = []string{"--no-wait", "--bandwidth", "256KiB"}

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
	s.AfterBoot("the VM has a plain disk", func() error {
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

// importFlags give the imported VM the hardware that the lab's guest needs.
var importFlags = []string{"--name", stage.Machine, "--memory", "256MiB", "--cpus", "1", "--disk-bus", "virtio", "--start"}

func runOnHost(s *stage.Stage, command ...string) {
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		s.Fatalf("%v: %v: %s", command, err, out)
	}
}

// fakeSSH gives the nodes an ssh that starts its own server, without a port. It fails while the returned file exists.
func fakeSSH(s *stage.Stage) (away string) {
	at := func(name string) string { return filepath.Join(s.Lab.Dir(), "ssh-"+name) }
	for _, key := range []string{"host", "user"} {
		runOnHost(s, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", at(key))
	}
	for path, text := range map[string]string{
		at("sshd"): fmt.Sprintf("HostKey %s\nAuthorizedKeysFile %s.pub\nStrictModes no\nPermitRootLogin yes\nUsePAM no\n"+
			"Subsystem sftp internal-sftp\n", at("host"), at("user")),
		at("conf"): fmt.Sprintf("Host *\nProxyCommand /usr/sbin/sshd -i -f %s\nIdentityFile %s\nStrictHostKeyChecking no\n"+
			"UserKnownHostsFile /dev/null\nLogLevel ERROR\n", at("sshd"), at("user")),
		s.Lab.Program("s1", "ssh"): fmt.Sprintf("#!/bin/sh\nif [ -e %s ]; then echo 'No route to host' >&2; exit 255; fi\n"+
			"mkdir -p /run/sshd\nexec /usr/bin/ssh -F %s \"$@\"\n", at("away"), at("conf")),
	} {
		s.Check(os.WriteFile(path, []byte(text), 0o700))
	}
	return at("away")
}

func importStarted(s *stage.Stage) {
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	store, away := filepath.Join(s.Lab.Dir(), "datastore"), fakeSSH(s)
	s.Check(os.Mkdir(store, 0o700))
	runOnHost(s, "qemu-img", "convert", "-O", "vmdk", "-o", "subformat=twoGbMaxExtentSparse", stage.GuestImage(), store+"/sql.vmdk")
	before, _ := s.Sh("s1", "sha256sum "+store+"/*")

	command := []string{"vm", "import", "--from", "ssh://root@esxi1" + store, "sql.vmdk"}
	s.Tell("%s", s.Must("s1", slices.Concat(command, importFlags, slowCopy)...))
	s.Counts()

	s.Check(os.WriteFile(away, nil, 0o600))
	s.Sh("s1", "kill -9 $(pidof sshfs)") // the node's own, in its PID namespace
	awaitStatus(s, "s2", "No route to host")
	part := store + "/sql-s001.vmdk"
	info, err := os.Stat(part)
	s.Check(errors.Join(err, os.Chtimes(part, time.Time{}, time.Unix(1, 0)), os.Remove(away)))
	awaitStatus(s, "s2", "was changed after the import began")
	s.Check(os.Chtimes(part, time.Time{}, info.ModTime()))

	awaitPlainDisks(s, "s1")
	s.Healthy()
	s.Verify()
	want, _ := s.Sh("s1", "head -c 64M "+stage.GuestImage()+" | sha256sum")
	if after, _ := s.Sh("s1", "sha256sum "+store+"/*"); after != before || systemSum(s) != want {
		s.Fatalf("the files had the checksums %s, and have %s; the VM's system has %s, want %s", before, after, systemSum(s), want)
	}
	startUEFIAtOnce(s, store+"/sql.vmdk")
}

// startUEFIAtOnce imports and restores a VM whose UEFI variables are a disk too.
func startUEFIAtOnce(s *stage.Stage, image string) {
	addTarget(s)
	s.Must("s1", "vm", "import", image, "--name", "uefi", "--memory", "256MiB", "--cpus", "1", "--firmware", "uefi", "--tpm", "--start")
	s.Must("s1", "backup", "run", "uefi")
	s.Must("s1", "backup", "restore", "uefi", "--as", "uefi-copy", "--start", "--bandwidth", "4MiB")
	s.Must("s1", "live-migrate", "uefi-copy")
}
