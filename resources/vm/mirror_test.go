package vm_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// home makes a directory for the running VM elsewhere, with blank disks.
func home(t *testing.T, m *vm.Machine, l lab, to string, move uint64) *vm.Home {
	t.Helper()
	s, err := m.Mirrorable(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	h, err := vm.NewHome(s, l.folder, to, move, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Make(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	return h
}

// mirrored mirrors the VM's disks until they are equal.
func mirrored(t *testing.T, m *vm.Machine, to string, move uint64) {
	t.Helper()
	if err := m.Mirror(t.Context(), to, move, 0); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the disks are equal", func() bool {
		_, _, equal, err := m.Mirrored(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return equal
	})
}

// goOver does a storage move of a running VM, as the agent does.
func goOver(t *testing.T, m *vm.Machine, l lab, to string, move uint64) lab {
	t.Helper()
	h := home(t, m, l, to, move)
	mirrored(t, m, to, move)
	if err := h.Settle(); err != nil {
		t.Fatal(err)
	}
	if err := m.HoldMirror(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := m.EndMirror(t.Context(), move, to); err != nil {
		t.Fatal(err)
	}
	if err := vm.RemoveHome(l.folder, move); err != nil {
		t.Fatal(err)
	}
	return lab{settings: l.settings, folder: to}
}

// TestStorageMoveAndBack checks that a VM can be moved to another directory and back while it
// writes, and can be found and started there.
func TestStorageMoveAndBack(t *testing.T) {
	l, dir := newLab(t), runDir(t)
	first := l.folder
	h := newHost(t, dir)
	m := start(t, h, l)
	ticks(t, m, 20)
	l = goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	ticks(t, m, 20)
	if _, err := os.Stat(first); !os.IsNotExist(err) {
		t.Errorf("Stat of the old directory = %v, want not exist", err)
	}
	if found, _, err := newHost(t, dir).Find(nil); err != nil || len(found) != 1 || found[0].Folder() != l.folder || m.Folder() != l.folder {
		t.Errorf("Find after the storage move = %v, %v; want one VM in %s", found, err, l.folder)
	}
	second := l.folder
	for move := range uint64(6) { // often enough to overlap with a write in every phase
		to := first
		if l.folder == first {
			to = second
		}
		l = goOver(t, m, l, to, 8+move)
		ticks(t, m, 5)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	nothingLost(t, console(t, m), l.disk())
	m = start(t, h, l)
	wait.For(t, "the guest boots again", func() bool { return len(console(t, m).Boots) == 2 && console(t, m).Boots[1].Verified != "" })
}

// TestMirrorIsCancelled cancels a mirror at each stage. The VM must continue with its old disks, and the new
// directory must be removable.
func TestMirrorIsCancelled(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	h := newHost(t, runDir(t))
	m := start(t, h, l)
	to := filepath.Join(t.TempDir(), "sql01")
	for move, upTo := range map[uint64]func(move uint64){
		1: func(uint64) {},
		2: func(move uint64) {
			if err := m.Mirror(t.Context(), to, move, 1<<20); err != nil { // a slow mirror
				t.Fatal(err)
			}
		},
		3: func(move uint64) { mirrored(t, m, to, move) },
		4: func(move uint64) {
			mirrored(t, m, to, move)
			if err := m.HoldMirror(t.Context()); err != nil {
				t.Fatal(err)
			}
		},
	} {
		home(t, m, l, to, move)
		upTo(move)
		for range 2 { // the call can be repeated
			if err := m.EndMirror(t.Context(), move, ""); err != nil {
				t.Fatalf("move %d: %v", move, err)
			}
		}
		if err := vm.RemoveHome(to, move); err != nil {
			t.Fatal(err)
		}
		ticks(t, m, 5)
	}
	if err := m.Quit(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLost(t, console(t, m), l.disk())
}

// TestMirrorSurvivesItsCaller checks that another process can find a VM with held mirrors, and continue it
// with either set of disks.
func TestMirrorSurvivesItsCaller(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, dir := newLab(t), runDir(t)
	m := start(t, newHost(t, dir), l)
	to := filepath.Join(t.TempDir(), "sql01")
	again := func(move uint64) {
		home(t, m, l, to, move)
		mirrored(t, m, to, move)
		if err := m.HoldMirror(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		found, _, err := newHost(t, dir).Find(nil)
		if err != nil || len(found) != 1 {
			t.Fatalf("Find = %v, %v; want one VM", found, err)
		}
		m = found[0]
	}
	again(1)
	if err := m.EndMirror(t.Context(), 1, ""); err != nil {
		t.Fatal(err)
	}
	ticks(t, m, 5)
	if err := vm.RemoveHome(to, 1); err != nil {
		t.Fatal(err)
	}
	again(2)
	for range 2 {
		if err := m.EndMirror(t.Context(), 2, to); err != nil {
			t.Fatal(err)
		}
	}
	ticks(t, m, 5)
	if err := m.Quit(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLost(t, console(t, m), filepath.Join(to, "disk0.raw"))
}

// TestFailedMirrorDoesNotAffectTheGuest checks that the guest is unaffected if a mirror fails because the
// destination volume is full.
func TestFailedMirrorDoesNotAffectTheGuest(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	m := start(t, newHost(t, runDir(t)), l)
	small := t.TempDir()
	if err := unix.Mount("tmpfs", small, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("a tmpfs cannot be mounted: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	to := filepath.Join(small, "sql01")
	h, err := vm.NewHome(l.settings, l.folder, to, 1, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Make(t.Context(), true); err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("Make on a full volume = %v, want a free space error", err)
	}
	// The volume had enough free space when it was checked.
	if err := os.Mkdir(to, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(to, "disk0.raw"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(to, "disk0.raw"), l.settings.Disks[0].Size); err != nil {
		t.Fatal(err)
	}
	if err := m.Mirror(t.Context(), to, 1, 0); err != nil {
		if strings.Contains(err.Error(), "O_DIRECT") {
			skip.NotApplicable(t, "this kernel's tmpfs has no direct I/O: %v", err)
		}
		t.Fatal(err)
	}
	wait.For(t, "the mirror fails", func() bool { _, _, _, err := m.Mirrored(t.Context()); return err != nil })
	if err := m.EndMirror(t.Context(), 1, ""); err != nil {
		t.Fatal(err)
	}
	ticks(t, m, 20)
	if err := m.Quit(t.Context()); err != nil {
		t.Error(err)
	}
	nothingLost(t, console(t, m), l.disk())
}

// TestDiskOfAnotherSizeIsMirrored checks that a disk is mirrored if it was enlarged by hand and its settings
// still have the old size.
func TestDiskOfAnotherSizeIsMirrored(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	info, err := os.Stat(l.disk())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(l.disk(), info.Size()+32<<20); err != nil {
		t.Fatal(err)
	}
	m := start(t, newHost(t, runDir(t)), l)
	ticks(t, m, 5)
	l = goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	ticks(t, m, 5)
	if now, err := os.Stat(l.disk()); err != nil || now.Size() != info.Size()+32<<20 {
		t.Fatalf("Stat of the moved disk = %v, %v; want the enlarged size", now, err)
	}
}

// TestSnapshotsAreNotLost checks that an image with internal snapshots is not mirrored, because a mirror
// copies only the data that the guest sees.
func TestSnapshotsAreNotLost(t *testing.T) {
	l := newLab(t)
	packed := filepath.Join(l.folder, "disk0.qcow2")
	for _, args := range [][]string{
		{"convert", "-f", "raw", "-O", "qcow2", l.disk(), packed}, {"snapshot", "-c", "before-update", packed},
	} {
		if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
			t.Fatalf("qemu-img failed: %v: %s", err, out)
		}
	}
	l.settings.Disks[0].Path, l.settings.Disks[0].Format = "disk0.qcow2", "qcow2"
	m := start(t, newHost(t, runDir(t)), l)
	if _, err := m.Mirrorable(t.Context()); err == nil || !strings.Contains(err.Error(), "before-update") {
		t.Fatalf("Mirrorable with an internal snapshot = %v, want an error that names before-update", err)
	}
}
