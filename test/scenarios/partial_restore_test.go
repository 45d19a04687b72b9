package scenarios

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"quorate/test/lab/minivm"
	"quorate/test/stage"
)

// partialRestoreScenarios use parts of restore points, and verify them.
func partialRestoreScenarios() []scenario {
	return []scenario{{
		name: "backup-attach", nodes: 2, fresh: true, play: backupAttach,
		story: "a guest reads and writes the disk of a restore point on SCSI and USB, which a migration, a crash and a reset take away",
	}, {
		name: "backup-single-disk", nodes: 1, fresh: true, play: backupSingleDisk,
		story: "a disk is left out of the backups, another is restored alone, and a schedule verifies and boots the restore point",
	}}
}

func addTarget(s *stage.Stage) (dir string) {
	dir = filepath.Join(s.Lab.Dir(), "nas")
	s.Check(os.Mkdir(dir, 0o700))
	s.Must("s1", "backup", "target", "add", dir)
	return dir
}

func diskFile(vm, disk string) string { return "/ClusterStorage/" + volume + "/" + vm + "/" + disk }

// writeLabel writes a word of five letters to the beginning of a disk.
func writeLabel(s *stage.Stage, vm, disk, word string) {
	if out, code := s.Sh("s1", "printf "+word+" | dd conv=notrunc,fsync of=$(ls "+diskFile(vm, disk)+")"); code != 0 {
		s.Fatalf("write to %s: %s", disk, out)
	}
}

func wantLabel(s *stage.Stage, vm, disk, want string) {
	if got, _ := s.Sh("s1", "head -c 5 "+diskFile(vm, disk)+" | tr '\\0' -"); got != want {
		s.Fatalf("%s of %s begins with %q, want %q", disk, vm, got, want)
	}
}

func backupSingleDisk(s *stage.Stage) {
	s.Create()
	s.Furnish()
	addTarget(s)
	vm := stage.Machine
	s.Must("s1", "vm", "stop", vm)
	s.Must("s1", "vm", "disk", "add", vm, "--size", "16MiB")
	s.Must("s1", "vm", "disk", "add", vm, "--size", "16MiB")
	s.Must("s1", "csv", "add")
	s.Must("s1", "vm", "disk", "add", vm, "--size", "16MiB", "--volume", "Volume2")
	writeLabel(s, "../Volume2/*", "disk3.raw", "annex")
	s.Must("s1", "vm", "disk", "set", vm, "DISK2", "--backup=false")
	writeLabel(s, vm, "disk1.raw", "first")
	writeLabel(s, vm, "disk2.raw", "swap1")
	s.Must("s1", "backup", "schedule", "--every", "1d", "--verify-every", "7d", "--verify-boot", "--verify-expect", "tick")
	s.AfterBoot("the report has the verification", func() error {
		if out := s.Must("s1", "backup", "report"); !strings.Contains(out, "is intact and boots") {
			return errors.New(out)
		}
		return nil
	})
	s.Tell("%s", s.Must("s1", "backup", "report"))

	writeLabel(s, vm, "disk1.raw", "later")
	refusedWith(s, "--replace", "backup", "restore", vm, "--disk", "disk1")
	refusedWith(s, "was left out", "backup", "restore", vm, "--disk", "disk2", "--replace", "--yes")
	s.Tell("%s", s.Must("s1", "backup", "restore", vm, "--disk", "disk1", "--replace", "--yes"))
	wantLabel(s, vm, "disk1.raw", "first")
	wantLabel(s, vm, "disk2.raw", "swap1")
	if out := s.Must("s1", "trash", "list"); !strings.Contains(out, "disk1.raw") {
		s.Fatalf("the trash lacks the replaced disk:\n%s", out)
	}

	if out := s.Must("s1", "backup", "restore", vm, "--as", "copy", "--start"); !strings.Contains(out, "are empty: disk2.raw") {
		s.Fatalf("the restore does not name the empty disk:\n%s", out)
	}
	s.Must("s1", "vm", "stop", "copy", "--hard")
	s.Must("s1", "backup", "restore", vm, "--disk", "disk1", "--as", "copy")
	for disk, want := range map[string]string{"disk1.raw": "first", "disk2.raw": "-----", "disk4.raw": "first"} {
		wantLabel(s, "copy", disk, want)
	}
	wantLabel(s, "../Volume2/copy@*", "disk3.raw", "annex")
	writeLabel(s, "../Volume2/"+vm+"@*", "disk3.raw", "later")
	s.Must("s1", "backup", "restore", vm, "--disk", "disk3", "--replace", "--yes")
	wantLabel(s, "../Volume2/"+vm+"@*", "disk3.raw", "annex")
	s.Must("s1", "vm", "delete", "copy", "--yes")
	s.Must("s1", "vm", "start", vm)
	s.Healthy()
}

// labelReader prints the label of each disk that appears, overwrites it, and prints it again.
const labelReader = `echo ready
while :; do
	until [ -b /dev/sda ]; do sleep 0.1; done
	label() { dd if=/dev/sda bs=4096 count=1 iflag=direct 2>/dev/null | head -c 5; }
	before=$(label)
	printf guest | dd of=/dev/sda conv=fsync 2>/dev/null
	echo "disk $before $(label)"
	while [ -b /dev/sda ]; do sleep 0.1; done
	echo gone
done`

func backupAttach(s *stage.Stage) {
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	addTarget(s)
	cache, err := os.UserCacheDir()
	s.Check(err)
	kernel, err := minivm.FetchUsual(context.Background(), filepath.Join(cache, "quorate"))
	s.Check(err)
	initrd := filepath.Join(s.Lab.Dir(), "initrd")
	modules := []string{"virtio_pci", "virtio_scsi", "sd_mod", "xhci-pci", "usb-storage"}
	s.Check(kernel.Write(initrd, minivm.Initrd{Modules: modules, Script: labelReader}))
	const vm = "files"
	s.Must("s1", "vm", "create", vm, "--memory", "256MiB", "--disk-size", "16MiB")
	const boot = "kernel: kernel\ninitrd: initrd\nappend: " + minivm.BootParameters
	s.Sh("s1", fmt.Sprintf("cd %s && cp %s kernel && cp %s initrd && echo '%s' >>files.yaml", diskFile(vm, ""), kernel.Image, initrd, boot))
	s.Must("s1", "vm", "add", vm)
	writeLabel(s, vm, "disk0.raw", "first")
	s.Must("s1", "backup", "run", vm)
	refusedWith(s, "does not run", "backup", "attach", vm)
	s.Must("s1", "vm", "start", vm)

	printed := func(text string, times int) func() error {
		return func() error {
			all := ""
			for _, node := range s.Lab.Nodes() {
				out, _ := s.Sh(node, "cat /run/quorate/machines/"+vm+"/console.log")
				all += out
			}
			if strings.Count(all, text) != times {
				return errors.New(all)
			}
			return nil
		}
	}
	shows := func(text string, times int) {
		s.Eventually(fmt.Sprintf("the guest has printed %q %d times", text, times), printed(text, times))
	}
	owner := earlyStart{Stage: s, vm: vm}.owner
	s.AfterBoot("the guest is ready", printed("ready", 1))
	for i, c := range []struct {
		bus  string
		ends func()
	}{
		{"scsi", func() { s.Must("s2", "backup", "detach", vm) }},
		{"usb", func() { s.Must("s1", "backup", "run", vm); s.Must("s2", "backup", "detach", vm) }},
		{"usb", func() {
			node := owner("s1")
			s.Signal(node, "clusterd", syscall.SIGKILL)
			s.StartDaemon(node, "clusterd")
		}},
		{"usb", func() { s.Must("s1", "live-migrate", vm) }},
		{"scsi", func() { s.Must("s1", "checkpoint", "create", vm, "--memory") }},
	} {
		s.Tell("%s", s.Must("s2", "backup", "attach", vm, "--controller", c.bus))
		shows("disk first guest", i+1)
		c.ends()
		shows("gone", i+1)
	}
	s.Must("s2", "backup", "attach", vm)
	shows("disk first guest", 6)
	s.Must("s1", "vm", "reset", vm)
	shows("ready", 2)
	refusedWith(s, "no attached disks", "backup", "detach", vm)
	s.Must("s1", "backup", "verify", vm)
	s.Must("s1", "vm", "stop", vm, "--hard")
	s.Must("s1", "vm", "delete", vm, "--yes")
}
