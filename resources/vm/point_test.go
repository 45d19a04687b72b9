package vm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/resources/vm/swtpm"
)

// pointOf creates the VM web with a qcow2 disk, a kernel in its directory and an ISO image that it may not
// access, and returns the files that a backup stores for it.
func pointOf(t *testing.T, root string) (was vm.Settings, p vm.FromPoint) {
	t.Helper()
	folder := filepath.Join(root, "web")
	if _, err := vm.Create(t.Context(), root,
		vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"br0"}}); err != nil {
		t.Fatal(err)
	}
	text, err := vm.ReadSettings(folder)
	if err != nil {
		t.Fatal(err)
	}
	edited := strings.NewReplacer("disk0.raw", "disk0.qcow2", "format: raw", "format: qcow2").Replace(string(text)) + "kernel: linux # " +
		"mine\niso: /etc/hostname\n"
	err = errors.Join(os.WriteFile(vm.SettingsPath(folder), []byte(edited), 0o640),
		os.WriteFile(filepath.Join(folder, "linux"), []byte("kernel"), 0o640),
		os.Remove(filepath.Join(folder, "disk0.raw")), // the file is lost
		os.MkdirAll(filepath.Dir(filepath.Join(folder, swtpm.StateFile)), 0o700), os.WriteFile(filepath.Join(folder, swtpm.StateFile),
			[]byte("keys"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	host, err := vm.NewHost(vm.Options{RunDir: t.TempDir(), Open: func(folder, path string) (*os.File, error) {
		if !strings.HasPrefix(path, folder) {
			return nil, errors.New("it is a file of the server")
		}
		return os.Open(path)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if was, p.Files, err = host.PointFiles(folder); err == nil {
		p.Files, err = vm.WithTPMState(folder, p.Files)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.Sizes = map[string]int64{"disk0.qcow2": 2 << 20}
	p.Write = func(paths map[string]string) error { return os.WriteFile(paths["disk0.qcow2"], []byte("data"), 0o640) }
	return was, p
}

func TestRestoredMachineHasOnlyTheFilesThatItHad(t *testing.T) {
	root := t.TempDir()
	was, p := pointOf(t, root)
	p.Folder, p.Renew = filepath.Join(root, "Веб 2"), true
	if _, err := p.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	s, err := vm.Load(p.Folder)
	if err != nil {
		t.Fatal(err)
	}
	if d := s.Disks[0]; s.ISO != "" || s.UUID == was.UUID || s.Networks[0].MAC == was.Networks[0].MAC || d.Format != "raw" || d.Size != 2<<20 {
		t.Errorf("restored settings = %+v, want no ISO image, a new identity and a raw disk of 2 MiB", s)
	}
	for file, want := range map[string]string{s.Disks[0].Path: "data", s.Kernel: "kernel", swtpm.StateFile: "keys"} {
		if got, err := os.ReadFile(filepath.Join(p.Folder, file)); string(got) != want {
			t.Errorf("restored %s = %q, %v; want %q", file, got, err, want)
		}
	}
}

func TestMachineIsReplacedOnlyByAWholeRestore(t *testing.T) {
	root := t.TempDir()
	was, p := pointOf(t, root)
	p.Folder = filepath.Join(root, "web")
	if _, err := p.Make(t.Context()); !errors.Is(err, vm.ErrExists) {
		t.Fatalf("Make over an existing VM = %v, want ErrExists", err)
	}
	p.Replace = true
	notes := filepath.Join(p.Folder, "notes.txt")
	if err := os.WriteFile(notes, nil, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Make(t.Context()); err == nil || !strings.Contains(err.Error(), "notes.txt") {
		t.Fatalf("Make over a foreign file = %v, want an error that names notes.txt", err)
	}
	failing := p
	failing.Write = func(map[string]string) error { return errors.New("the target is gone") }
	if _, err := failing.Make(t.Context()); os.Remove(notes) != nil || err == nil {
		t.Fatalf("Make with a failing Write = %v, want an error and notes.txt intact", err)
	}
	for _, c := range []struct {
		restore vm.FromPoint
		format  string
	}{{failing, "qcow2"}, {p, "raw"}} {
		_, made := c.restore.Make(t.Context())
		s, err := vm.Load(p.Folder)
		if left, _ := os.ReadDir(root); err != nil || s.Disks[0].Format != c.format || s.UUID != was.UUID || len(left) != 1 {
			t.Errorf("after Make returned %v, Load = %+v, %v and the volume has %v; want a %s disk, the same UUID and one directory",
				made, s, err, left, c.format)
		}
	}
}
