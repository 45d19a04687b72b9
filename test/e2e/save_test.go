package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// stateFiles lists the saved-state files in a VM's directory.
const stateFiles = "/ClusterStorage/Volume1/" + stage.Machine + "/saved-*.state"

// shown is the output of `vm show`.
type shown struct {
	Group struct {
		State, Owner string
		SavedBytes   int64  `json:"saved_bytes"`
		SavedFault   string `json:"saved_fault"`
	}
}

func show(s *stage.Stage) (m shown) {
	s.Check(json.Unmarshal([]byte(s.Must("s1", "vm", "show", stage.Machine, "-o", "json")), &m))
	return m
}

// checkSaved checks that the VM is saved and has no process on either node.
func checkSaved(s *stage.Stage, owner string) {
	m := show(s)
	if m.Group.State != "saved" || m.Group.Owner != owner || m.Group.SavedBytes == 0 {
		s.Fatalf("VM after the save = %+v, want a saved state on %s", m, owner)
	}
	for _, n := range s.Lab.Nodes() {
		if p := s.Processes(n); p != 0 {
			s.Fatalf("the saved VM has %d processes on %s, want 0", p, n)
		}
	}
}

// goesOn checks that the VM resumed without booting, and that its saved state is gone.
func goesOn(s *stage.Stage, boots int) {
	s.Counts()
	// A resumed guest writes at once, before its node has reported it. Until then the start is a task, which refuses a save.
	s.Eventually("the start has ended", func() error {
		if m := show(s); m.Group.State != "online" {
			return fmt.Errorf("%+v", m)
		}
		return nil
	})
	if now := len(s.Console().Boots); now != boots {
		s.Fatalf("the guest has booted %d times, want %d", now, boots)
	}
	if out, _ := s.Sh("s1", "ls "+stateFiles+" 2>/dev/null"); out != "" {
		s.Fatalf("state files after the resume = %q, want none", out)
	}
}

// refusesHarmedStates corrupts, truncates and removes a saved state. Each case must be reported, and the VM
// must stay saved. It then restores the file.
func refusesHarmedStates(s *stage.Stage) {
	for what, harm := range map[string]string{
		"torn":    "cp $f /tmp/state && dd if=/dev/urandom of=$f bs=4096 seek=2000 count=1 conv=notrunc",
		"cut off": "cp $f /tmp/state && truncate -s -4096 $f",
		"missing": "cp $f /tmp/state && rm $f",
	} {
		if out, code := s.Sh("s1", "set -e; f=$(echo "+stateFiles+"); "+harm+"; echo $f > /tmp/state.name; sync"); code != 0 {
			s.Fatalf("damaging the saved state (%s) failed: %s", what, out)
		}
		_, errs, code := s.Ctl("s1", "vm", "start", stage.Machine)
		if code == 0 || !strings.Contains(errs, "discard-state") {
			s.Fatalf("vm start with a %s state: status %d, stderr %q, want a refusal that suggests discard-state", what, code, errs)
		}
		s.Tell("%s: %s", what, strings.TrimSpace(errs))
		s.Eventually("the VM is off and saved", func() error {
			if m := show(s); m.Group.State != "saved" || m.Group.SavedFault == "" || s.Processes("s1") != 0 {
				return fmt.Errorf("%+v", m)
			}
			return nil
		})
		if out, code := s.Sh("s1", "cp /tmp/state $(cat /tmp/state.name) && sync"); code != 0 {
			s.Fatalf("repair the saved state: %s", out)
		}
	}
}

// TestSavedVMResumes checks that a saved VM resumes on either node without a boot or data loss, and that
// a corrupt or missing state is reported, rejected and kept.
func TestSavedVMResumes(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	s.Home("s1")
	s.Counts()
	boots := len(s.Console().Boots)
	s.Tell("%s", strings.TrimSpace(s.Must("s1", "vm", "save", stage.Machine)))
	checkSaved(s, "s1")
	refusesHarmedStates(s)
	s.Must("s1", "vm", "start", stage.Machine)
	goesOn(s, boots)

	s.Must("s2", "vm", "save", stage.Machine)
	checkSaved(s, "s1")
	s.Must("s2", "vm", "move", stage.Machine, "--to", "s2")
	checkSaved(s, "s2")
	s.Must("s1", "vm", "start", stage.Machine)
	goesOn(s, boots)
	if p := s.Processes("s2"); p != 1 {
		t.Fatalf("the VM has %d processes on s2, want 1", p)
	}

	s.Tell("%s", strings.TrimSpace(s.Must("s2", "quick-migrate", stage.Machine, "--to", "s1")))
	goesOn(s, boots)
	if a, b := s.Processes("s1"), s.Processes("s2"); a != 1 || b != 0 {
		t.Fatalf("the VM has %d processes on s1 and %d on s2, want 1 and 0", a, b)
	}
	if list := s.Must("s1", "migration", "list"); !strings.Contains(list, "completed in") {
		t.Fatalf("migration list lacks the completed quick migration:\n%s", list)
	}

	s.Tell("%s", strings.TrimSpace(s.Must("s1", "csv", "maintenance", "on", "Volume1", "--save")))
	s.Tell("%s", strings.TrimSpace(s.Must("s1", "csv", "maintenance", "off", "Volume1")))
	goesOn(s, boots)

	s.Must("s1", "vm", "save", stage.Machine)
	if _, errs, code := s.Ctl("s1", "vm", "remove", stage.Machine); code == 0 || !strings.Contains(errs, "--discard-state") {
		t.Fatalf("vm remove of a saved VM: status %d, stderr %q, want a refusal that suggests --discard-state", code, errs)
	}
	s.Must("s1", "vm", "discard-state", stage.Machine, "--yes")
	if out, _ := s.Sh("s1", "ls "+stateFiles+" 2>/dev/null"); out != "" {
		t.Fatalf("state files after discard-state = %q, want none", out)
	}
	s.Must("s1", "vm", "start", stage.Machine)
	goesOn(s, boots+1)
	s.Verify()
}
