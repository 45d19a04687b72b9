package vm_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestDiskThatIsBasedOnOthers checks that QEMU gets a disk's base images, that a copy of the disk is
// standalone, and that a base must be in the VM's directory or world-readable.
func TestDiskThatIsBasedOnOthers(t *testing.T) {
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	open, labs := plain(t, "web")
	l := labs[0]
	image := func(args ...string) {
		t.Helper()
		cmd := exec.Command("qemu-img", args...)
		cmd.Dir = l.folder
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("qemu-img failed: %v: %s", err, out)
		}
	}
	template := filepath.Join(open, "volume", "template.raw")
	if err := errors.Join(os.WriteFile(template, make([]byte, 1<<20), 0o644),
		os.Remove(l.disk())); err != nil { //nolint:gosec // everybody may read it
		t.Fatal(err)
	}
	image("create", "-q", "-f", "qcow2", "-F", "raw", "-b", template, "middle.qcow2")
	image("create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", "middle.qcow2", "disk0.raw")
	l.settings.Disks[0].Format = "qcow2"
	h := newHost(t, open)
	m := start(t, h, l)
	if !opened(t, m, template) {
		t.Error("QEMU does not have the disk's base image open")
	}
	l = goOver(t, m, l, filepath.Join(open, "volume", "moved", "web"), 5)
	if opened(t, m, template) {
		t.Error("QEMU still has the base image open after the storage move")
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ base, want string }{
		"a secret":  {filepath.Join(open, "secret"), "is outside the VM's directory"},
		"no file":   {"nbd://127.0.0.1/x", "is not a file"},
		"its loop":  {"disk0.raw", "more than 64"},
		"a damaged": {"", "not a qcow2 image"},
	} {
		if err := errors.Join(os.WriteFile(filepath.Join(open, "secret"), make([]byte, 512), 0o600), os.Remove(l.disk())); err != nil {
			t.Fatal(err)
		}
		if c.base == "" {
			if err := os.WriteFile(l.disk(), make([]byte, 1<<20), 0o600); err != nil {
				t.Fatal(err)
			}
		} else {
			image("create", "-q", "-f", "qcow2", "disk0.raw", "1M")
			image("rebase", "-q", "-u", "-F", map[bool]string{true: "qcow2", false: "raw"}[c.base == "disk0.raw"], "-b", c.base, "disk0.raw")
		}
		if _, err := h.Start(t.Context(), l.settings, l.folder); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Start = %v, want an error with %q", name, err, c.want)
		}
	}
	if found, _, err := h.Find(nil); err != nil || len(found) > 0 {
		t.Errorf("Find = %v, %v; want no VM", found, err)
	}
}
