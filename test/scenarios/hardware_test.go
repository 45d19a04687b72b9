package scenarios

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab/minivm"
	"quorate/test/stage"
)

// hardwareScenarios checks that a VM with the hardware profile for Windows can move everywhere, and keeps its TPM's
// contents.
func hardwareScenarios() []scenario {
	return []scenario{{
		name: "hardware", story: "a VM with UEFI, Secure Boot, TPM, SATA and two NICs gets a disk and a NIC while it runs, migrates ten times, " +
			"is saved, and fails over; its TPM keeps its state", nodes: 2, fresh: true,
		play: hardwareKept,
	}, {
		name: "change-cut", story: "clusterd dies while disks and NICs are added to and removed from the VM; " +
			"every change is atomic, and the VM is unaffected", nodes: 2,
		play: func(s *stage.Stage) {
			checkVMUnaffected(s, "s1", func() { changesCut(s) })
			s.Must("s2", "vm", "stop", stage.Machine) // for a change that was recorded but not yet applied
			s.Must("s2", "vm", "start", stage.Machine)
			if out := outputOnS2(s, "vm", "show", stage.Machine); strings.Contains(out, "After the next start") {
				s.Fatalf("vm show lists pending changes after a restart:\n%s", out)
			}
			s.Home("s2") // the migration compares the VM's devices with its settings
		},
	}}
}

// server is the VM of these scenarios.
const server = "DC1"

func hardwareKept(s *stage.Stage) {
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Must("s1", "vm", "create", server, "--os", "windows", "--memory", "1GiB", "--image", signedImage(s),
		"--network", "br0", "--network", "br0")
	s.Must("s1", "vm", "add", server)
	s.Must("s1", "vm", "start", server)
	awaitTPMText(s, "s1")
	if out, _ := s.Sh("s1", "grep -a efi: "+consoleOf(server)); !strings.Contains(out, "secure boot: 1 disks: sda cards: eth0 eth1") {
		s.Fatalf("the guest reports %q, want secure boot, one disk and two NICs", out)
	}
	s.Must("s2", "vm", "disk", "add", server, "--size", "64MiB", "--bus", "scsi")
	s.Must("s2", "vm", "nic", "add", server, "--network", "br0")
	s.Tell("a disk and a NIC were hot-plugged")
	for i := range 10 {
		to := []string{"s2", "s1"}[i%2]
		s.Must("s1", "live-migrate", server, "--to", to)
		awaitTPMText(s, to)
	}
	s.Tell("the VM migrated ten times")

	s.Must("s1", "vm", "save", server)
	s.Must("s1", "vm", "start", server)
	awaitTPMText(s, "s1")
	s.Tell("the VM was saved and resumed")

	hasAll(s, "s1")
	s.Kill("s1")
	s.AfterBoot("the VM starts on s2, and its TPM has kept its state", func() error {
		if out, code := s.Sh("s2", "grep -a 'it was there' "+consoleOf(server)); code != 0 {
			return fmt.Errorf("the VM's console lacks the expected report: %s", out)
		}
		return nil
	})
	hasAll(s, "s2")
	s.Start("s1")
}

// hasAll checks that the running VM has the hot-plugged disk and NIC.
func hasAll(s *stage.Stage, node string) {
	if out := s.Must(node, "vm", "show", server); strings.Contains(out, "After the next start") {
		s.Fatalf("vm show lists pending changes, want none:\n%s", out)
	}
	if disks, cards := s.Must(node, "vm", "disk", "list", server), s.Must(node, "vm", "nic", "list", server); !strings.Contains(disks,
		"64 MiB") || strings.Count(cards, "br0") != 3 {
		s.Fatalf("want a disk of 64 MiB and 3 NICs on br0, got:\n%s%s", disks, cards)
	}
}

// signedImage returns a disk that boots under Secure Boot, with a system that has only the drivers that the
// Windows installer has.
func signedImage(s *stage.Stage) string {
	cache, err := os.UserCacheDir()
	s.Check(err)
	cache = filepath.Join(cache, "quorate")
	k, err := minivm.FetchUsual(context.Background(), cache)
	s.Check(err)
	initrd, image := filepath.Join(cache, "windows-like.initrd"), filepath.Join(cache, "windows-like.raw")
	s.Check(k.Write(initrd, minivm.Initrd{Modules: []string{"ahci", "sd_mod", "e1000e"}, Script: minivm.KeepsText}))
	s.Check(k.SignedDisk(context.Background(), cache, image, initrd))
	return image
}

func consoleOf(machine string) string { return "/run/quorate/machines/" + machine + "/console.log" }

// awaitTPMText waits until the VM reports again, on a node, that its TPM has the text.
func awaitTPMText(s *stage.Stage, node string) {
	count := func() string {
		out, _ := s.Sh(node, "grep -a -c 'tpm: quorate1' "+consoleOf(server))
		return out
	}
	before := count()
	s.AfterBoot("the TPM responds on "+node, func() error {
		if now := count(); now == before || strings.TrimSpace(now) == "0" {
			return fmt.Errorf("the guest has reported its TPM's text %s times, as before", strings.TrimSpace(now))
		}
		return nil
	})
}

// device is a disk or NIC of a VM, as the list commands report it.
type device struct{ Disk, MAC string }

// changesCut kills clusterd during each kind of change to a running VM. The change must be applied fully, not
// at all, or be pending for the next start, as vm show reports.
func changesCut(s *stage.Stage) {
	list := func(kind string) (names []string) {
		var all []device
		s.Check(json.Unmarshal([]byte(outputOnS2(s, "vm", kind, "list", stage.Machine, "-o", "json")), &all))
		for _, d := range all {
			names = append(names, d.Disk+d.MAC)
		}
		return names
	}
	for _, after := range []time.Duration{10, 60, 120, 250, 500} {
		for _, kind := range []string{"disk", "nic"} {
			before, added := list(kind), ""
			add := map[string][]string{"disk": {"--size", "16MiB"}, "nic": {"--network", "br0"}}[kind]
			cutOff(s, after*time.Millisecond, append([]string{"vm", kind, "add", stage.Machine}, add...), func() bool {
				return len(list(kind)) > len(before)
			})
			for _, name := range list(kind) {
				if !slices.Contains(before, name) {
					added += name
				}
			}
			cutOff(s, after*time.Millisecond, []string{"vm", kind, "remove", stage.Machine, added}, func() bool {
				return !slices.Contains(list(kind), added)
			})
			if now := list(kind); !slices.Equal(now, before) {
				s.Fatalf("devices after adding and removing one = %v, want %v", now, before)
			}
		}
		s.Counts()
	}
	cutOff(s, 100*time.Millisecond, []string{"vm", "set", stage.Machine, "--description", "cut"}, func() bool {
		return strings.Contains(outputOnS2(s, "vm", "show", stage.Machine), "description: cut")
	})
}

// outputOnS2 returns a command's output on s2, once s1 responds again.
func outputOnS2(s *stage.Stage, args ...string) (out string) {
	s.Eventually("a response to "+strings.Join(args, " "), func() error {
		text, errs, code := s.Ctl("s2", args...)
		out = text
		if code != 0 {
			return fmt.Errorf("exit status %d: %s", code, errs)
		}
		return nil
	})
	return out
}

// cutOff kills clusterd on the VM's node at the given delay after a change is requested. If the change was
// not applied, it is retried.
func cutOff(s *stage.Stage, after time.Duration, change []string, done func() bool) {
	end := make(chan string, 1)
	go func() {
		_, errs, code := s.Ctl("s2", change...)
		end <- fmt.Sprintf("exit status %d %s", code, errs)
	}()
	s.Pass(after)
	s.Signal("s1", "clusterd", syscall.SIGKILL)
	s.StartDaemon("s1", "clusterd")
	s.Tell("%s: %s", strings.Join(change, " "), <-end)
	s.Healthy() // no leader could renew the leases if this one died again at once
	if !done() {
		s.Must("s2", change...)
	}
	s.Eventually("the change is made", func() error {
		if !done() {
			return errors.New("the change is not in the VM's settings")
		}
		return nil
	})
}
