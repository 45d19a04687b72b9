package network

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorate/host/network/netplan"
)

// fakeServer has no NIC, so nothing changes in the kernel. Its programs note their calls, and fail while a file PROGRAM.fails exists.
type fakeServer struct {
	*Server
	t *testing.T
}

func newFakeServer(t *testing.T) fakeServer {
	s := fakeServer{&Server{Name: "s1", Root: t.TempDir()}, t}
	for _, program := range []string{"systemctl", "systemd-run", "sync"} {
		s.put("/bin/"+program, "#!/bin/sh\necho "+program+` "$@" >>"${0%/*}/calls"; ! test -e "$0.fails"`)
	}
	s.boot()
	return s
}

func (s fakeServer) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s fakeServer) put(path, text string) {
	s.must(os.MkdirAll(filepath.Dir(s.Root+path), 0o755))
	s.must(os.WriteFile(s.Root+path, []byte(text), 0o755))
}

func (s fakeServer) boot() {
	s.must(os.RemoveAll(s.Root + "/run"))
	s.put("/run/systemd/units/invocation:systemd-networkd.service", "")
	s.must(s.Restore())
}

// try applies a plan with the address 10.0.0.NUMBER, as the trial of that name.
func (s fakeServer) try(number string) error {
	return s.Try(s.t.Context(), number, &netplan.Plan{
		Networks: []*netplan.Network{{Name: netplan.Management, Nics: []string{"eno1"}, Mtu: 1500, Subnet: "10.0.0.0/24"}},
		Servers: []*netplan.Server{
			{Name: "s1", Nics: map[string]string{"eno1": "02:00:00:00:00:01"}, Addresses: map[string]string{netplan.Management: "10.0.0." + number}},
		},
	}, netplan.DefaultLimit)
}

func (s fakeServer) expect(when, prefix, number string) {
	s.t.Helper()
	text, _ := os.ReadFile(s.Root + prefix + "nic-020000000001.network")
	if got := strings.TrimPrefix(regexp.MustCompile(`10\.0\.0\.\d+`).FindString(string(text)), "10.0.0."); got != number {
		s.t.Errorf("%s, the files %s* have the address number %q, want %q", when, prefix, got, number)
	}
}

func TestOnlyAKeptPlanSurvives(t *testing.T) {
	s := newFakeServer(t)
	s.must(s.try("1"))
	s.boot()
	s.expect("after a power cut in the first trial", activeFiles, "")
	s.must(s.try("2"))
	s.must(s.Keep(t.Context(), "2"))
	s.must(s.try("3"))
	s.must(s.Undo(t.Context(), "2"))
	s.expect("after the timer of an earlier trial", activeFiles, "3")
	if s.try("4") == nil || s.Release(t.Context()) == nil {
		t.Error("another change has succeeded during a trial")
	}
	s.must(s.Undo(t.Context(), "3"))
	s.expect("after the timer", activeFiles, "2")
	if s.Keep(t.Context(), "3") == nil {
		t.Error("a trial was kept after its timer")
	}
	s.must(s.try("5"))
	s.boot()
	s.expect("after a power cut in a trial", activeFiles, "2")
	s.must(s.Release(t.Context()))
	s.boot()
	s.expect("after the release", activeFiles, "")
	s.expect("after the release", releasedFiles, "2")
}

func TestNothingChangesWithoutTheTimer(t *testing.T) {
	s := newFakeServer(t)
	s.put("/bin/systemd-run.fails", "")
	if s.try("1") == nil {
		t.Error("a trial has begun without its timer")
	}
	s.expect("without the timer", activeFiles, "")
}

func TestHalfUndoneTrialIsNotKept(t *testing.T) {
	s := newFakeServer(t)
	s.must(s.try("1"))
	s.put("/bin/systemctl.fails", "")
	if s.Undo(t.Context(), "") == nil || s.Keep(t.Context(), "1") == nil {
		t.Error("the undo has succeeded without systemctl, or its trial was kept")
	}
	s.must(os.Remove(s.Root + "/bin/systemctl.fails"))
	s.must(s.Undo(t.Context(), "1"))
	s.must(s.try("2"))
	s.must(s.Keep(t.Context(), "2"))
	s.must(s.Reset(t.Context()))
	s.boot()
	s.expect("after a reset", activeFiles, "")
}

func TestServerWithAnotherManagerIsLeftAlone(t *testing.T) {
	for manager, path := range map[string]string{
		"ifupdown": "/run/network/ifstate", "NetworkManager": "/run/systemd/units/invocation:NetworkManager.service",
	} {
		s := newFakeServer(t)
		s.put(path, "lo=lo\neno1=eno1\n")
		err := s.try("1")
		if calls, _ := os.ReadFile(s.Root + "/bin/calls"); err == nil || calls != nil || s.Survey().ManagedBy != manager {
			t.Errorf("with %s: the error is %v, the calls are %q, and the manager is %q", manager, err, calls, s.Survey().ManagedBy)
		}
	}
}

// The restart of systemd-networkd starts the boot unit, if that has not run since it was enabled.
func TestBootUnitDoesNotUndoAReset(t *testing.T) {
	s := newFakeServer(t)
	s.must(s.try("1"))
	s.must(s.Keep(t.Context(), "1"))
	s.put("/bin/systemctl.fails", "") // this leaves the files as they are during the restart
	if s.Reset(t.Context()) == nil {
		t.Fatal("the reset has succeeded without systemctl")
	}
	s.must(s.Restore())
	s.expect("during a reset", activeFiles, "")
	s.must(os.Remove(s.Root + "/bin/systemctl.fails"))
	s.must(s.Reset(t.Context()))
}

func TestNewPlanReplacesOnlyTheReleasedDevicesOfItsNICs(t *testing.T) {
	s := newFakeServer(t)
	s.must(s.writeReleasedFiles(netplan.Layout(&netplan.Plan{
		Networks: []*netplan.Network{
			{Name: netplan.Management, Nics: []string{"eno1"}, Bond: netplan.LACP, Subnet: "10.0.0.0/24"},
			{Name: netplan.Storage, Nics: []string{"eno2"}, Vlan: 20, Subnet: "10.1.0.0/24"},
		},
		Servers: []*netplan.Server{{
			Name: "s1", Nics: map[string]string{"eno1": "02:00:00:00:00:01", "eno2": "02:00:00:00:00:02"},
			Addresses: map[string]string{netplan.Management: "10.0.0.1", netplan.Storage: "10.1.0.1"},
		}},
	}, "s1")))
	expectFiles := func(when, prefix, want string) {
		t.Helper()
		paths, _ := filepath.Glob(s.Root + prefix + "*")
		if got := strings.ReplaceAll(strings.Join(paths, " "), s.Root+prefix, ""); got != want {
			t.Errorf("%s, the files %s* are %q, want %q", when, prefix, got, want)
		}
	}
	s.must(s.try("2"))
	s.must(s.Undo(t.Context(), "2"))
	expectFiles("after an undo", activeFiles, "")
	s.must(s.try("1"))
	s.must(s.Keep(t.Context(), "1"))
	s.boot()
	expectFiles("with the new plan", activeFiles, "bond-management.network nic-020000000001.network")
	s.must(s.Release(t.Context()))
	expectFiles("after its release", releasedFiles,
		"nic-020000000001.network nic-020000000002.network vlan-storage.netdev vlan-storage.network")
}
