package vm_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

// medium creates a file that can serve as an ISO image.
func medium(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// opened reports whether a VM's QEMU has a file open.
func opened(t *testing.T, m *vm.Machine, path string) bool {
	t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", m.PID()))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if to, err := os.Readlink(f); err == nil && to == path {
			return true
		}
	}
	return false
}

// drive is the CD drive of a running VM, with two ISO images. The VM starts with the first image.
type drive struct {
	t             *testing.T
	m             *vm.Machine
	first, second string
}

func newDrive(t *testing.T) *drive {
	t.Helper()
	l := newLab(t)
	d := &drive{t: t, first: medium(t, "a,b.iso"), second: medium(t, "second.iso")}
	l.settings.ISO = d.first
	d.m = start(t, newHost(t, runDir(t)), l)
	return d
}

// has fails unless this ISO image is in the drive, and no other is open.
func (d *drive) has(what, want string) {
	d.t.Helper()
	s, err := d.m.Now(d.t.Context())
	if err != nil || s.ISO != want || s.CDDrive != (want == "") {
		d.t.Errorf("%s: %q is in its drive (%v), want %q: %v", what, s.ISO, s.CDDrive, want, err)
	}
	for _, path := range []string{d.first, d.second} {
		if opened(d.t, d.m, path) != (path == want) {
			d.t.Errorf("%s: QEMU has %s open = %v, want %v", what, path, path != want, path == want)
		}
	}
}

func (d *drive) change(to string) {
	d.t.Helper()
	if err := d.m.ChangeMedium(d.t.Context(), to, false); err != nil {
		d.t.Fatal(err)
	}
}

// goesOn fails unless the VM still runs.
func (d *drive) goesOn() {
	d.t.Helper()
	ticks(d.t, d.m, 5)
	if s, err := d.m.Status(d.t.Context()); err != nil || s.Status != qmp.RunStateRunning {
		d.t.Errorf("Status = %+v, %v; want running", s, err)
	}
}

// TestISOIsChangedWhileTheVMRuns checks that the CD drive contains the requested ISO image, and that
// no other file stays open.
func TestISOIsChangedWhileTheVMRuns(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	d := newDrive(t)
	d.has("started", d.first)
	d.change("")
	d.has("ejected", "")
	d.change("")
	d.has("ejected twice", "")
	d.change(d.second)
	d.has("inserted", d.second)
	if err := d.m.ChangeMedium(t.Context(), filepath.Join(t.TempDir(), "none.iso"), false); err == nil ||
		!strings.Contains(err.Error(), "none.iso") {
		t.Errorf("ChangeMedium to a missing file = %v, want an error that names none.iso", err)
	}
	d.has("after one that is not there", d.second)
	d.goesOn()
}

// TestInterruptedISOChange checks that the next change succeeds after an interruption at any step.
func TestInterruptedISOChange(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	d := newDrive(t)
	d.goesOn() // a booting guest would close the tray between the steps
	q, err := d.m.Monitor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	drives, err := q.QueryDrives(t.Context())
	if err != nil || len(drives) != 1 {
		t.Fatalf("QueryDrives = %+v, %v; want one drive", drives, err)
	}
	id := drives[0].ID
	steps := []func() error{
		func() error {
			f, err := os.Open(d.first)
			if err != nil {
				return err
			}
			defer f.Close()
			set, err := q.AddDescriptor(t.Context(), f, "iso-2")
			if err != nil {
				return err
			}
			return q.BlockdevAdd(t.Context(),
				map[string]any{"driver": "file", "node-name": "iso-2", "read-only": true, "filename": fmt.Sprintf("/dev/fdset/%d", set)})
		},
		func() error { return q.OpenTray(t.Context(), id, false) },
		func() error { return q.RemoveMedium(t.Context(), id) },
		func() error { return q.InsertMedium(t.Context(), id, "iso-2") },
		func() error { return q.CloseTray(t.Context(), id) },
	}
	for n := range len(steps) + 1 {
		for _, to := range []string{d.first, ""} {
			d.change("")
			d.change(d.second)
			for _, step := range steps[:n] {
				if err := step(); err != nil {
					t.Fatal(err)
				}
			}
			d.change(to)
			d.has(fmt.Sprintf("cut off after %d steps", n), to)
		}
	}
	d.goesOn()
}

// TestEmptyCDDrive checks that an empty drive accepts an ISO image, and that a VM without a drive
// returns an error.
func TestEmptyCDDrive(t *testing.T) {
	l := newLab(t)
	h := newHost(t, runDir(t))
	iso := medium(t, "drivers.iso")
	m := start(t, h, l)
	if err := m.ChangeMedium(t.Context(), iso, false); err == nil || !strings.Contains(err.Error(), vm.ErrNoDrive.Error()) {
		t.Errorf("ChangeMedium without a drive = %v, want ErrNoDrive", err)
	}
	if err := m.ChangeMedium(t.Context(), "", false); err != nil {
		t.Errorf("there is nothing to eject: %v", err)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	l.settings.CDDrive = true
	m = start(t, h, l)
	if err := m.ChangeMedium(t.Context(), iso, false); err != nil || !opened(t, m, iso) {
		t.Errorf("ChangeMedium on an empty drive = %v, want nil and the ISO image open", err)
	}
}
