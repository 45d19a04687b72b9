package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

const volumeDir = "/ClusterStorage/Volume1/"

// checkOutputContains checks that a command's output contains a text.
func checkOutputContains(s *stage.Stage, want string, args ...string) {
	if out := s.Must("s2", args...); !strings.Contains(out, want) {
		s.Fatalf("%v says %q, want %q", args, out, want)
	}
}

// sh runs a command on s1, which must succeed.
func sh(s *stage.Stage, line string) {
	if out, code := s.Sh("s1", line); code != 0 {
		s.Fatalf("%s: exit status %d: %s", line, code, out)
	}
}

// TestVMFollowsItsSettings checks that an imported image boots, that the VM's memory is accounted
// correctly however its settings change, and that a stop reports whether the guest shut down.
func TestVMFollowsItsSettings(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	checkOutputContains(s, "its operating system has shut down", "vm", "stop", stage.Machine)
	countsWithItsMemory(s)
	checkStopReport(s)
}

// countsWithItsMemory imports a VM, and changes its memory while it is off and while it runs.
func countsWithItsMemory(s *stage.Stage) {
	sh(s, "qemu-img convert -f raw -O vhdx "+volumeDir+stage.Machine+"/disk0.raw "+volumeDir+"copy.vhdx")
	s.Must("s1", "vm", "create", "copy", "--image", volumeDir+"copy.vhdx", "--memory", "128MiB")
	s.Must("s1", "vm", "add", "copy")
	change := func(from, to int) {
		sh(s, fmt.Sprintf("sed -i 's/memory_mib: %d/memory_mib: %d/' %scopy/copy.yaml", from, to, volumeDir))
	}
	change(128, 192)
	hasMemory(s, 192, 0) // while the VM is off
	change(192, 160)
	s.Must("s1", "vm", "start", "copy")
	hasMemory(s, 160, 0)
	s.AfterBoot("the copy has booted", func() error {
		if out, code := s.Sh("s1", "grep '^tick' /run/quorate/machines/copy/console.log | head -1"); code != 0 || out == "" {
			return fmt.Errorf("the guest has written nothing yet")
		}
		return nil
	})
	change(160, 176)
	hasMemory(s, 160, 176)
	checkOutputContains(s, "its operating system has shut down", "vm", "stop", "copy")
	hasMemory(s, 176, 0)
}

// hasMemory waits until the VM is accounted with the given MiB, and vm show reports next (unless it is 0) for
// the next start.
func hasMemory(s *stage.Stage, memory, next uint64) {
	s.Eventually(fmt.Sprintf("the machine has %d MiB", memory), func() error {
		var list []struct {
			Name      string
			MemoryMiB uint64 `json:"memory_mib"`
		}
		if err := json.Unmarshal([]byte(s.Must("s2", "vm", "list", "-o", "json")), &list); err != nil {
			return err
		}
		for _, m := range list {
			if m.Name == "copy" && m.MemoryMiB == memory {
				if shown := s.Must("s2", "vm", "show", "copy"); next == 0 ||
					strings.Contains(shown, fmt.Sprintf("memory: %d MiB instead of %d MiB", next, memory)) {
					return nil
				}
			}
		}
		return fmt.Errorf("%+v", list)
	})
}

// checkStopReport stops a VM without an operating system, which ignores the power button.
func checkStopReport(s *stage.Stage) {
	s.Must("s1", "vm", "create", "blank", "--disk-size", "1GB", "--memory", "64MiB")
	sh(s, "echo 'stop_timeout: 3s' >> "+volumeDir+"blank/blank.yaml")
	s.Must("s1", "vm", "add", "blank")
	s.Must("s1", "vm", "start", "blank")
	checkOutputContains(s, "it was powered off, because its guest had not shut down after 3s", "vm", "stop", "blank")
	checkOutputContains(s, "its guest had not shut down after 3s", "events")
	s.Must("s1", "vm", "start", "blank")
	checkOutputContains(s, "it was powered off; its owner", "vm", "stop", "blank", "--hard")
	s.Must("s1", "vm", "start", "blank")
	// A user at a terminal (script(1)) extends the wait once, and then chooses to power it off.
	out, code := s.Sh("s2", `printf 'wait\ncut\n' | script -qec 'clusterctl vm stop blank' /dev/null`)
	for _, want := range []string{"has not shut down after 3s", "has not shut down after 6s", "it was powered off; its owner"} {
		if code != 0 || !strings.Contains(out, want) {
			s.Fatalf("at a terminal: exit status %d, want %q:\n%s", code, want, out)
		}
	}
}
