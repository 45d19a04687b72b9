package vm_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

func wantNoErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// holdDiskMirror mirrors the first disk of a running VM to a volume, and pauses the VM for the switch.
func holdDiskMirror(t *testing.T, m *vm.Machine, volume string, id uint64) vm.DiskMove {
	t.Helper()
	place := vm.Place{Settings: m.Settings(), Folder: m.Folder()}
	to, err := place.PathOn(volume, place.Disks[0])
	wantNoErrors(t, err)
	move := vm.DiskMove{Folder: m.Folder(), From: place.Disks[0].Path, To: to, Copy: filepath.Join(filepath.Dir(to), ".copy")}
	wantNoErrors(t, move.Make(t.Context(), true))
	wantNoErrors(t, m.MirrorDisk(t.Context(), move, id))
	wait.For(t, "the disks are equal", func() bool {
		_, _, equal, err := m.DiskMirrored(t.Context())
		wantNoErrors(t, err)
		return equal
	})
	wantNoErrors(t, move.Settle())
	wantNoErrors(t, m.HoldMirror(t.Context()))
	return move
}

func TestDiskOfAWritingVMMovesAndReturns(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, dir := newLab(t), runDir(t)
	home, other := filepath.Base(filepath.Dir(l.folder)), filepath.Base(t.TempDir())
	m := start(t, newHost(t, dir), l)
	ticks(t, m, 10)

	cancelled := holdDiskMirror(t, m, other, 1)
	wantNoErrors(t, m.EndDiskMirror(t.Context(), cancelled, 1, false), vm.RemoveDiskFile(cancelled.Copy))
	if _, err := os.Lstat(filepath.Dir(cancelled.To)); !os.IsNotExist(err) {
		t.Errorf("Lstat of the annex of a cancelled move = %v, want not exist", err)
	}
	ticks(t, m, 5)

	old := l.disk()
	for i, volume := range []string{other, home} {
		id := uint64(2 + i)
		move := holdDiskMirror(t, m, volume, id)
		wantNoErrors(t, m.Close()) // clusterd restarts after the commit
		found, _, err := newHost(t, dir).Find(nil)
		wantNoErrors(t, err)
		m = found[0]
		for range 2 {
			wantNoErrors(t, move.Adopt(), m.EndDiskMirror(t.Context(), move, id, true))
		}
		wantNoErrors(t, vm.RemoveDiskFile(old))
		settings, err := vm.Load(l.folder)
		wantNoErrors(t, err)
		if settings.Disks[0].Path != move.To || m.Settings().Disks[0].Path != move.To || opened(t, m, old+" (deleted)") {
			t.Fatalf("the settings have %v and the process %v, want %s, and the old file closed", settings.Disks, m.Settings().Disks, move.To)
		}
		ticks(t, m, 10)
		old = move.To
	}
	wantNoErrors(t, m.Kill(t.Context()))
	nothingLost(t, console(t, m), l.disk())
}

func TestRunningVMChangesToCopiesOfItsImages(t *testing.T) {
	l := newLab(t)
	d := &drive{t: t, first: medium(t, "setup.iso"), second: medium(t, "setup.iso")}
	drivers, copied := medium(t, "drivers.iso"), medium(t, "drivers.iso")
	l.settings.ISO, l.settings.Drivers = d.first, drivers
	d.m = start(t, newHost(t, runDir(t)), l)
	for range 2 {
		wantNoErrors(t, d.m.UseCopy(t.Context(), d.first, d.second), d.m.UseCopy(t.Context(), drivers, copied))
		d.has("after the change to the copy", d.second)
		if opened(t, d.m, drivers) || !opened(t, d.m, copied) || d.m.Settings().Drivers != copied {
			t.Errorf("the second drive has %s, want only the copy open", d.m.Settings().Drivers)
		}
	}
	d.change(d.first)
	d.has("after an ordinary change", d.first)
}

func TestRunningVMMovesWithAnImageInItsDirectory(t *testing.T) {
	l := newLab(t)
	l.settings.ISO = "seed.iso"
	old, to := filepath.Join(l.folder, l.settings.ISO), filepath.Join(t.TempDir(), "sql01")
	wantNoErrors(t, os.WriteFile(old, make([]byte, 1<<20), 0o600))
	m := start(t, newHost(t, runDir(t)), l)
	goOver(t, m, l, to, 1)
	now, err := m.Now(t.Context())
	wantNoErrors(t, err)
	if now.ISO != "seed.iso" || !opened(t, m, filepath.Join(to, "seed.iso")) || opened(t, m, old+" (deleted)") {
		t.Errorf("the drive has %q after the move, want only the copy of seed.iso open", now.ISO)
	}
}

// withMergeKey creates a VM whose settings get a key from a YAML merge key, and returns its directory.
func withMergeKey(t *testing.T, key string) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "web")
	_, err := vm.Create(t.Context(), filepath.Dir(folder), vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20})
	wantNoErrors(t, err)
	text, err := vm.ReadSettings(folder)
	text = regexp.MustCompile(key+": .*").ReplaceAll(text, []byte("<<: {$0}"))
	wantNoErrors(t, err, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
	return folder
}

func TestDiskStaysIfItsPathCannotBeRewritten(t *testing.T) {
	folder := withMergeKey(t, "path")
	s, err := vm.Load(folder)
	wantNoErrors(t, err)
	to, err := vm.Place{Settings: s, Folder: folder}.PathOn(filepath.Base(t.TempDir()), s.Disks[0])
	wantNoErrors(t, err)
	move := vm.DiskMove{Folder: folder, From: s.Disks[0].Path, To: to}
	refusal := move.MoveOffline(t.Context(), func() error { return nil })
	if _, err := os.Stat(filepath.Join(folder, move.From)); refusal == nil || err != nil {
		t.Errorf("MoveOffline = %v, and Stat of the disk = %v; want a refusal that leaves the disk", refusal, err)
	}
}

func TestCloneIsRefusedIfItsUUIDCannotBeRewritten(t *testing.T) {
	folder := withMergeKey(t, "uuid")
	if _, err := (vm.Clone{From: folder, To: folder + "2"}).Make(t.Context()); !errors.Is(err, vm.ErrSpec) {
		t.Errorf("Make = %v, want ErrSpec", err)
	}
}
