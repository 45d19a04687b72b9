package vm_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"quorate/resources/vm"
)

func TestCloneHasAnIdentityOfItsOwn(t *testing.T) {
	root := t.TempDir()
	from, to := filepath.Join(root, "web"), filepath.Join(root, "Веб 2")
	was, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"br0"}})
	if err != nil {
		t.Fatal(err)
	}
	content := bytes.Repeat([]byte("data"), 1<<18)
	text, err := vm.ReadSettings(from)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"disk0.raw": content, "saved-1.state": nil, "notes.txt": nil, "web.yaml": append(text, "tags: [a] # mine\n"...),
	} {
		if err := os.WriteFile(filepath.Join(from, name), data, 0o640); err != nil {
			t.Fatal(err)
		}
	}
	if err := vm.SetTemplate(from, true); err != nil {
		t.Fatal(err)
	}
	if s, err := vm.Load(from); err != nil || !errors.Is(s.Startable(), vm.ErrTemplate) {
		t.Errorf("Load of a template = %v, want nil and settings whose Startable returns ErrTemplate", err)
	}
	var done, total int64
	s, err := vm.Clone{From: from, To: to, Copied: func(d, t int64) { done, total = d, t }}.Make(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if done != total || total != int64(len(content)) {
		t.Errorf("final progress = %d of %d bytes, want %d for both", done, total, len(content))
	}
	back, err := vm.Load(to)
	if d := cmp.Diff(s, back); d != "" || err != nil {
		t.Errorf("Load of the clone: %v (-want +got):\n%s", err, d)
	}
	if s.UUID == was.UUID || s.Networks[0].MAC == was.Networks[0].MAC || s.Name != "Веб 2" || s.Startable() != nil {
		t.Errorf("clone = %+v, want a startable VM with a new UUID, MAC and name", s)
	}
	files, err := os.ReadDir(to)
	if err != nil || len(files) != 2 {
		t.Errorf("the clone's directory has %v, %v; want 2 files", files, err)
	}
	if got, err := os.ReadFile(filepath.Join(to, "disk0.raw")); err != nil || !bytes.Equal(got, content) {
		t.Errorf("the clone's disk differs from the original (ReadFile: %v)", err)
	}
	if text, err := vm.ReadSettings(to); err != nil || !strings.Contains(string(text), "# mine") {
		t.Errorf("the clone's settings = %s, %v; want the comment kept", text, err)
	}
	if _, err := (vm.Clone{From: from, To: to}).Make(t.Context()); !errors.Is(err, vm.ErrExists) {
		t.Errorf("Make with a name in use = %v, want ErrExists", err)
	}
}

// TestMachineIsOffWhileItIsCloned checks that a running VM cannot be cloned, and that a VM cannot start while
// it is cloned.
func TestMachineIsOffWhileItIsCloned(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	l, h := booting(t, "web", []byte{0xf4, 0xeb, 0xfd}), newHost(t, runDir(t))
	c := vm.Clone{From: l.folder, To: l.folder + "2"}
	c.Copied = func(int64, int64) {
		if _, err := h.Start(t.Context(), l.settings, l.folder); !errors.Is(err, vm.ErrLocked) {
			t.Errorf("Start during the clone = %v, want ErrLocked", err)
		}
	}
	if _, err := c.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	start(t, h, l)
	c = vm.Clone{From: l.folder, To: l.folder + "3"}
	if _, err := c.Make(t.Context()); !errors.Is(err, vm.ErrLocked) {
		t.Errorf("cloning a running VM = %v, want ErrLocked", err)
	}
	if _, err := os.Stat(c.To); !os.IsNotExist(err) {
		t.Errorf("Stat of the clone's directory = %v, want not exist", err)
	}
}

func TestCloneGetsItsOwnSerialNumbers(t *testing.T) {
	root := t.TempDir()
	spec := vm.Spec{Name: "template", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Hardware: vm.Hardware{Serials: true}}
	original, err := vm.Create(t.Context(), root, spec)
	check(t, err)
	clone, err := vm.Clone{From: filepath.Join(root, "template"), To: filepath.Join(root, "web")}.Make(t.Context())
	check(t, err)
	if serial := clone.Disks[0].Serial; serial == "" || serial == original.Disks[0].Serial {
		t.Errorf("the clone's disk has the serial number %q, want another one than %q", serial, original.Disks[0].Serial)
	}
}
