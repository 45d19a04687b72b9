package survey

import (
	"os/exec"
	"slices"
	"testing"

	"quorate/internal/qemucaps"
)

func TestQEMUBuildLacks(t *testing.T) {
	got := describeBuild(qemucaps.Build{})
	if !slices.Contains(got.Missing, "the device e1000e, needed by VMs with e1000e NICs") || len(got.Limits) != 2 {
		t.Errorf("a build without features: %v", got)
	}
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	if got := QEMU(t.Context(), ""); got == nil || len(got.Missing)+len(got.Limits) > 0 {
		t.Errorf("Debian's build: %v", got)
	}
}
