package vm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/test/kit/wait"
)

// fullDisk is a writer that accepts only the given number of bytes.
type fullDisk struct{ left int }

func (d *fullDisk) Write(b []byte) (int, error) {
	if d.left -= len(b); d.left < 0 {
		return 0, syscall.ENOSPC
	}
	return len(b), nil
}

// refusesDamage checks that a VM cannot be restored from a modified saved state.
func refusesDamage(t *testing.T, h *vm.Host, folder, path string, info vm.StateInfo) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[len(text)/2] ^= 1
	damaged := filepath.Join(folder, "damaged")
	for what, change := range map[string]func() []byte{
		"damaged": func() []byte { return text },
		"cut off": func() []byte { return text[:len(text)-100] },
		"other":   func() []byte { return []byte(strings.Repeat("x", len(text))) },
	} {
		if err := os.WriteFile(damaged, change(), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Restore(t.Context(), folder, damaged, info); !errors.Is(err, vm.ErrState) {
			t.Errorf("%s: Restore = %v, want ErrState", what, err)
		}
	}
}

// TestSavedVMResumes checks that a VM resumes elsewhere from its saved state. A damaged or foreign state is
// rejected and left unchanged, and a full disk does no harm.
func TestSavedVMResumes(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	h := newHost(t, dir)
	m := start(t, h, l)
	ticks(t, m, 20)

	if err := m.SaveTo(t.Context(), &fullDisk{left: 8 << 20}); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("SaveTo on a full disk = %v, want ENOSPC", err)
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Fatalf("Cont after the failed save = %v, want nil", err)
	}
	ticks(t, m, 5)

	path := vm.StatePath(l.folder, 7)
	info, err := m.Save(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := m.Status(t.Context()); err != nil || s.Running {
		t.Fatalf("Status = %+v, %v; want not running", s, err)
	}
	before := console(t, m)
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}

	there := newHost(t, runDir(t))
	refusesDamage(t, there, l.folder, path, info)
	if found, _, err := there.Find(nil); err != nil || len(found) != 0 {
		t.Fatalf("Find after the refused restores = %v, %v; want none", found, err)
	}

	m, err = there.Restore(t.Context(), l.folder, path, info)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if s, err := m.Status(t.Context()); err != nil || s.Status != qmp.RunStatePaused {
		t.Fatalf("Status = %+v, %v; want paused", s, err)
	}
	if err := vm.UseUp(path); err != nil {
		t.Fatal(err)
	}
	if err := vm.UseUp(path); err == nil {
		t.Fatal("UseUp succeeded twice")
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	last := before.Last()
	wait.For(t, "the guest counts on", func() bool { return console(t, m).Last() >= last+5 })
	if _, err := m.Stop(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	after := console(t, m)
	if len(after.Boots) != 0 {
		t.Errorf("the guest booted again instead of resuming")
	}
	if first := after.Ticks[0]; first.Seq > last+1 {
		t.Errorf("the guest resumed with tick %+v after tick %d, want no gap", first, last)
	}
	nothingLost(t, before, l.disk())
	nothingLost(t, after, l.disk())
}

func TestUselessStatesAreCleared(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"saved-3.state", "saved-4.state", "saved-5.state", "saved-x.state", "disk0.raw"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := vm.ClearStates(dir, 3, 4); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(entriesOf(t, dir), " "); got != "disk0.raw saved-3.state saved-5.state saved-x.state" {
		t.Errorf("files after ClearStates = %s, want the disk and the states 3, 5 and x", got)
	}
}

func entriesOf(t *testing.T, dir string) (names []string) {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names
}
