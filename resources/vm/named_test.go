package vm_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quorate/resources/vm"
)

// namedFiles opens the files of a VM as the test configures it.
type namedFiles struct {
	t       *testing.T
	folder  string   // the VM's directory
	asked   []string // the files that were opened
	refused string   // this file is refused
	swapped string   // this file is replaced while it is being opened
}

func (n *namedFiles) open(in, path string) (*os.File, error) {
	if in != n.folder {
		n.t.Errorf("Open got the VM directory %s, want %s", in, n.folder)
	}
	n.asked = append(n.asked, strings.TrimPrefix(path, n.folder+"/"))
	if path == n.refused {
		return nil, fmt.Errorf("%s is not for it", path)
	}
	f, err := os.Open(path)
	if err == nil && path == n.swapped {
		err = errors.Join(os.Rename(path, path+".was"), os.WriteFile(path, make([]byte, 1<<20), 0o600))
	}
	return f, err
}

// withBackingFile makes a VM whose second disk has its base in another file.
func withBackingFile(t *testing.T, iso string) (s vm.Settings, folder string) {
	t.Helper()
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, ISO: iso})
	if err != nil {
		t.Fatal(err)
	}
	folder = filepath.Join(root, "web")
	for _, args := range [][]string{{"-f", "raw", "base"}, {"-f", "qcow2", "-b", "base", "-F", "raw", "over"}} {
		cmd := exec.Command("qemu-img", append(append([]string{"create", "-q"}, args...), "1M")...)
		cmd.Dir = folder
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("qemu-img create failed: %v: %s", err, out)
		}
	}
	s.Disks = append(s.Disks, vm.Disk{Path: "over", Format: "qcow2", Size: 1 << 20})
	return s, folder
}

// running counts the VMs of a host.
func running(t *testing.T, host *vm.Host) int {
	t.Helper()
	all, _, err := host.Find(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range all {
		_ = m.Close()
	}
	return len(all)
}

// TestVMOpensOnlyPermittedFiles checks that access is checked for every file in the settings and
// every base image, and that a file swapped in during the start is not opened.
func TestVMOpensOnlyPermittedFiles(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	iso := medium(t, "a.iso")
	s, folder := withBackingFile(t, iso)
	files := &namedFiles{t: t, folder: folder}
	host, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Open: files.open})
	if err != nil {
		t.Fatal(err)
	}
	for _, files.refused = range []string{iso, filepath.Join(folder, "base")} {
		if _, err := host.StartIncoming(t.Context(), s, folder); err == nil || !strings.Contains(err.Error(), files.refused+" is not for it") ||
			running(t, host) != 0 {
			t.Errorf("StartIncoming with %s forbidden = %v, with %d VMs running; want a refusal and none", files.refused, err, running(t, host))
		}
	}
	files.refused, files.asked = "", nil
	for _, files.swapped = range []string{iso, filepath.Join(folder, "disk0.raw")} {
		m, err := host.StartIncoming(t.Context(), s, folder)
		if err != nil {
			t.Fatal(err)
		}
		if opened(t, m, files.swapped) || !opened(t, m, files.swapped+".was") {
			t.Errorf("the VM opened the file that replaced %s", files.swapped)
		}
		if err := errors.Join(m.Kill(t.Context()), m.Close()); err != nil {
			t.Fatal(err)
		}
	}
	files.swapped, files.asked = "", nil
	m, err := host.Start(t.Context(), s, folder)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if want := []string{iso, "disk0.raw", "over", "base"}; !slices.Equal(files.asked, want) {
		t.Errorf("asked for %q, want %q", files.asked, want)
	}
	other := medium(t, "other.iso")
	files.swapped = other
	if err := m.ChangeMedium(t.Context(), other, false); err != nil || opened(t, m, other) || !opened(t, m, other+".was") {
		t.Errorf("ChangeMedium with a file swapped after the check = %v, want nil and only the checked file open", err)
	}
	files.swapped, files.refused = "", other
	if err := m.ChangeMedium(t.Context(), other, false); err == nil || !strings.Contains(err.Error(), "is not for it") {
		t.Errorf("inserting a forbidden ISO image = %v, want a refusal", err)
	}
	if now, err := m.Now(t.Context()); err != nil || now.ISO != other {
		t.Errorf("ISO image in the drive = %q, %v; want %q", now.ISO, err, other)
	}
}
