package vm_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/resources/vm/foreign"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/guest"
)

// TestImportedMachineBoots boots an imported VM from SATA. The guest has only virtio drivers, so it reports a
// missing disk, which shows that the firmware loaded it from there.
func TestImportedMachineBoots(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	img, err := guest.Build(t.Context(), guest.Options{})
	if err != nil {
		t.Skipf("no guest; it needs Debian's %v and a network: %v", guest.Packages, err)
	}
	path := filepath.Join(t.TempDir(), "guest.vmdk")
	if out, err := exec.Command("qemu-img", "convert", "-f", "raw", "-O", "vmdk", "-o", "subformat=streamOptimized", img.Path, path).
		CombinedOutput(); err != nil {
		t.Fatalf("qemu-img convert failed: %v: %s", err, out)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	root := t.TempDir()
	s, _ := vm.Adopt(foreign.Machine{Name: "web", MemoryMiB: 192, Disks: []foreign.Disk{{File: "guest.vmdk"}}})
	s.CPUModel = vm.DefaultCPUModel
	if s, err = vm.Import(t.Context(), root, s, []vm.Image{{Name: path, File: file}}, nil); err != nil {
		t.Fatal(err)
	}
	m, err := newHost(t, runDir(t)).Start(t.Context(), s, filepath.Join(root, "web"))
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the guest's system runs", func() bool {
		text, _ := os.ReadFile(m.ConsoleLog())
		return strings.Contains(string(text), "verify bad")
	})
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
}
