package vm

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

func TestProbe(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	h, err := NewHost(Options{})
	if err != nil {
		t.Fatal(err)
	}
	// The probe's guest itself runs: on TCG it always does.
	if err := h.runProbe(t.Context(), AccelTCG); err != nil {
		t.Fatal(err)
	}
	a, err := h.Probe(t.Context())
	if err != nil || a.KVM == (a.Reason != "") {
		t.Errorf("Probe = %+v, %v; want either KVM or a reason", a, err)
	}
	t.Logf("%+v", a)
	if a.KVM {
		return
	}
	forced, err := NewHost(Options{Accel: AccelKVM})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := forced.Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "auto") {
		t.Errorf("Probe with KVM required but unavailable = %v, want an error that suggests auto", err)
	}
}

func TestOptionsValidate(t *testing.T) {
	_, err := NewHost(Options{RunDir: "x", Accel: "y", QMPTimeout: -1, StartTimeout: -1})
	if err == nil || strings.Count(err.Error(), "vm: Options.") != 4 {
		t.Errorf("NewHost with invalid options = %v, want 4 errors", err)
	}
}

// TestHostWithoutUserIDsForVMs checks that a host without user IDs for VMs reports that before any VM
// starts.
func TestHostWithoutUserIDsForVMs(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to hide a program from others")
	}
	qemu := filepath.Join(t.TempDir(), "qemu")
	if err := os.WriteFile(qemu, []byte("#!/bin/sh\n"), 0o700); err != nil { //nolint:gosec // a program
		t.Fatal(err)
	}
	h, err := NewHost(Options{Binary: qemu, Accel: AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Probe(t.Context()); err == nil || !strings.Contains(err.Error(), "permission denied") ||
		!strings.Contains(err.Error(), "needs root") {
		t.Errorf("Probe = %v, want a permission error that mentions root", err)
	}
}
