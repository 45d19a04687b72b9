package e2e

import (
	"strings"
	"syscall"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestNodeLocalISOBlocksMigration checks that a VM with a node-local ISO image cannot migrate, with an explanation.
// After a live eject it can, even after a clusterd crash or a restart.
func TestNodeLocalISOBlocksMigration(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	const own, shared = "/own.iso", "/ClusterStorage/Volume1/shared.iso"
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	s.Home("s1")
	for _, path := range []string{own, shared} {
		if out, code := s.Sh("s1", "head -c 1M /dev/zero > "+path); code != 0 {
			t.Fatalf("creating %s failed: %s", path, out)
		}
	}
	if out := s.Must("s2", "vm", "insert", stage.Machine, own); !strings.Contains(out, "is in the drive of "+stage.Machine+" now") {
		t.Fatalf("vm insert printed %q, want it to report that the ISO image is in the drive now", out)
	}
	for _, more := range [][]string{{"--check"}, nil} {
		out, errs, code := s.Ctl("s1", append([]string{"live-migrate", stage.Machine, "--to", "s2"}, more...)...)
		if code == 0 || !strings.Contains(out+errs, "uses "+own+", which s2 does not have") ||
			!strings.Contains(out+errs, "vm eject "+stage.Machine) {
			t.Fatalf("live-migrate %v with a node-local ISO image: status %d, want a refusal that suggests vm eject:\n%s%s", more, code, out, errs)
		}
	}
	if _, errs, code := s.Ctl("s1", "vm", "insert", stage.Machine, "/none.iso"); code != 4 || !strings.Contains(errs, "/none.iso") {
		t.Fatalf("vm insert of a missing file: status %d, stderr %q, want 4 and the file's name", code, errs)
	}
	s.Must("s2", "vm", "eject", stage.Machine)
	s.Home("s2")
	s.Must("s1", "vm", "insert", stage.Machine, shared)
	s.Signal("s2", "clusterd", syscall.SIGKILL)
	s.StartDaemon("s2", "clusterd")
	s.Home("s1")
	s.Must("s1", "vm", "eject", stage.Machine)
	s.Home("s2")
	s.Must("s1", "vm", "stop", stage.Machine)
	if out := s.Must("s1", "vm", "show", stage.Machine); strings.Contains(out, "iso") {
		t.Fatalf("vm show lists an ISO image after vm eject:\n%s", out)
	}
	if out := s.Must("s1", "vm", "insert", stage.Machine, shared); !strings.Contains(out, "which is off") {
		t.Fatalf("vm insert printed %q, want it to mention that the VM is off", out)
	}
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	s.Home("s1")
}
