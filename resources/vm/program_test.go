package vm_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"quorate/resources/vm"
)

// TestQEMUMayHaveAnyName checks that VMs are found and killed if QEMU's binary has another name, as on Red
// Hat.
func TestQEMUMayHaveAnyName(t *testing.T) {
	l, run := blankMachine(t, t.TempDir(), 1<<20), runDir(t)
	qemu, err := exec.LookPath("qemu-system-x86_64")
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "q") // accessible to the VMs' users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "qemu-kvm")
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(qemu, program); err != nil {
		t.Fatal(err)
	}
	h, err := vm.NewHost(vm.Options{RunDir: run, Accel: vm.AccelTCG, Binary: program})
	if err != nil {
		t.Fatal(err)
	}
	m := start(t, h, l)
	if vm.Owner(run)(m.PID()) == "" {
		t.Error("Owned does not match the VM, so it would survive the node's lease")
	}
	if found, _, err := newHost(t, run).Find(nil); err != nil || len(found) != 1 || found[0].PID() != m.PID() {
		t.Errorf("Find = %v, %v; want only the started VM", found, err)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
}
