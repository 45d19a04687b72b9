package qmp

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// attachTo starts QEMU with a pair's end and further arguments, and attaches to it.
func attachTo(t *testing.T, args ...string) (*Monitor, error) {
	t.Helper()
	const binary = "qemu-system-x86_64"
	if _, err := exec.LookPath(binary); err != nil {
		t.Skipf("%s is not here; install Debian's qemu-system-x86", binary)
	}
	pair, err := NewPair()
	if err != nil {
		t.Fatal(err)
	}
	defer pair.Close()
	cmd := exec.Command(binary, append([]string{
		"-nodefaults", "-machine", "none", "-display", "none", "-chardev", "socket,id=qmp,fd=3", "-qmp", "chardev:qmp",
	}, args...)...)
	cmd.ExtraFiles = []*os.File{pair.Child}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return pair.Attach(t.Context(), Options{})
}

func TestMonitorOutlivesItsPair(t *testing.T) {
	skip.IfShort(t)
	m, err := attachTo(t, "-name", "sql01")
	if err != nil {
		t.Fatalf("Attach = %v, want a monitor", err)
	}
	defer m.Close()
	if name, err := m.QueryName(t.Context()); err != nil || name != "sql01" {
		t.Errorf("QueryName after the pair was closed = %q, %v, want sql01", name, err)
	}
}

func TestAttachNoticesThatQEMUHasExited(t *testing.T) {
	skip.IfShort(t)
	if _, err := attachTo(t, "-no-such-option"); err == nil || !strings.Contains(err.Error(), "exited immediately") {
		t.Errorf("Attach to a QEMU with a bad option = %v, want an error that says it exited", err)
	}
}
