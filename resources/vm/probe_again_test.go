package vm

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"quorate/resources/vm/probe"
	"quorate/test/kit/skip"
)

func TestProbeAgainFindsKVMThatWorksLater(t *testing.T) {
	if os.Geteuid() != 0 || !HasKVMDevice() {
		skip.NotApplicable(t, "needs root, and /dev/kvm to exist")
	}
	dir, err := os.MkdirTemp("/tmp", "probe") // a t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	qemu, works := filepath.Join(dir, "qemu"), filepath.Join(dir, "works")
	script := fmt.Sprintf("#!/bin/sh\n[ \"$1\" = --version ] && exit 0\n[ -e %s ] && exit %d\nexit 1\n", works, probe.Exit<<1|1)
	if err := os.WriteFile(qemu, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	h, err := NewHost(Options{Binary: qemu})
	if err != nil {
		t.Fatal(err)
	}
	if a, err := h.Probe(t.Context()); err != nil || a.KVM {
		t.Fatalf("Probe = %+v, %v; want no KVM", a, err)
	}
	if err := os.WriteFile(works, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", "/proc") // a temporary directory that takes no files must not be mistaken for a lack of KVM
	if a, err := h.ProbeAgain(t.Context()); err != nil || !a.KVM {
		t.Fatalf("ProbeAgain = %+v, %v; want KVM", a, err)
	}
	if a, err := h.Probe(t.Context()); err != nil || !a.KVM {
		t.Errorf("Probe = %+v, %v; want KVM", a, err)
	}
}
