package e2e

import (
	"strings"
	"syscall"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestVMIsChangedWhileItRuns checks that a running VM can be changed from any node, and that the changes
// survive a migration, a clusterd crash and a restart.
func TestVMIsChangedWhileItRuns(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	s.Home("s1")
	says := func(want string, args ...string) {
		t.Helper()
		if out := s.Must("s2", args...); !strings.Contains(out, want) {
			t.Fatalf("%v: the output is\n%s\nwant %q", args, out, want)
		}
	}
	says("The change applies immediately", "vm", "disk", "add", stage.Machine, "--size", "64MiB")
	says("Stop and start it to apply: memory", "vm", "set", stage.Machine, "--memory", "224MiB")
	says("After the next start  memory", "vm", "show", stage.Machine)
	s.Home("s2")
	says("After the next start  memory", "vm", "show", stage.Machine)
	says("The change applies immediately", "vm", "disk", "grow", stage.Machine, "disk1", "--size", "96MiB")
	s.Signal("s2", "clusterd", syscall.SIGKILL)
	s.StartDaemon("s2", "clusterd")
	s.Home("s1")
	says("The change applies immediately", "vm", "disk", "remove", stage.Machine, "disk1.raw", "--delete")
	if _, errs, code := s.Ctl("s2", "vm", "disk", "grow", stage.Machine, "disk0", "--size", "1MiB"); code != 4 ||
		!strings.Contains(errs, "cannot shrink") {
		t.Fatalf("vm disk grow to a smaller size: status %d, stderr %q, want 4 and \"cannot shrink\"", code, errs)
	}
	says("The change applies immediately", "vm", "disk", "add", stage.Machine, "--size", "32MiB", "--bus", "scsi")
	s.Must("s1", "vm", "stop", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	if out := s.Must("s1", "vm", "show", stage.Machine); strings.Contains(out, "After the next start") {
		t.Fatalf("vm show lists pending changes after a restart:\n%s", out)
	}
	says("32 MiB", "vm", "disk", "list", stage.Machine)
	s.Home("s2")
}
