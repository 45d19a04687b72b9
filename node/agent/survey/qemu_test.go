package survey

import (
	"os/exec"
	"slices"
	"testing"

	"quorate/host/qemu/qemucaps"
	"quorate/test/kit/skip"
)

func TestQEMUBuildLacks(t *testing.T) {
	skip.IfShort(t)
	got := describeBuild(qemucaps.Build{})
	if !slices.Contains(got.Missing, "the device e1000e, needed by VMs with e1000e NICs") || len(got.Limits) != 2 {
		t.Errorf("describeBuild without features = %v, want e1000e missing and 2 limits", got)
	}
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	if got := QEMU(t.Context(), ""); got == nil || len(got.Missing)+len(got.Limits) > 0 {
		t.Errorf("QEMU of Debian's build = %v, want nothing missing and no limits", got)
	}
}
