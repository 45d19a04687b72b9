package vm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// annexed creates a VM on "volume" with a second disk on "other" that begins with some text, and returns that disk's path.
func annexed(t *testing.T) (storage string, l lab, h *vm.Host, disk string) {
	t.Helper()
	storage, labs := plain(t, "web")
	l, h = labs[0], newHost(t, runDir(t))
	if err := os.Mkdir(filepath.Join(storage, "other"), 0o755); err != nil {
		t.Fatal(err)
	}
	disk = changed(t, h, l, nil, changes.AddDisk{Size: 1 << 20, Volume: "other"}).Device
	if vm.VolumeOf(storage, disk) != "other" || filepath.Base(disk) != "disk1.raw" || !vm.IsAnnexed(l.folder, disk) {
		t.Fatalf("the new disk is %s, want disk1.raw in an annex on other", disk)
	}
	writeAt(t, disk, []byte("data"), 0)
	return storage, reloaded(t, l), h, disk
}

func wantEntries(t *testing.T, dir string, n int) {
	t.Helper()
	if got := entriesOf(t, dir); len(got) != n {
		t.Errorf("%s contains %v, want %d entries", dir, got, n)
	}
}

// wantData fails unless the second disk of the VM in folder is on a volume, and has the text of annexed.
func wantData(t *testing.T, storage, folder, volume, notAt string) {
	t.Helper()
	path := reloaded(t, lab{folder: folder}).settings.Disks[1].Path
	if !filepath.IsAbs(path) {
		path = filepath.Join(folder, path)
	}
	data, err := os.ReadFile(path)
	if err != nil || !strings.HasPrefix(string(data), "data") || vm.VolumeOf(storage, path) != volume || path == notAt {
		t.Errorf("the second disk of %s is %s (%v), want a copy of %s on %s", folder, path, err, notAt, volume)
	}
}

func TestAnnexedDiskOfARunningVM(t *testing.T) {
	storage, l, h, disk := annexed(t)
	m := start(t, h, l)
	second := now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20, Volume: "other", Bus: vm.SCSI})).Device
	if filepath.Dir(second) != filepath.Dir(disk) {
		t.Errorf("the disks are %s and %s, want one annex", disk, second)
	}
	now(t, changed(t, h, l, m, changes.GrowDisk{Disk: "disk2", Size: 2 << 20}))
	l = goOver(t, m, l, filepath.Join(storage, "other", "web"), 7)
	if !opened(t, m, disk) || !opened(t, m, second) {
		t.Errorf("after a storage move the VM does not use both %s and %s", disk, second)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	changed(t, h, l, nil, changes.RemoveDisk{Disk: "disk1"})
	changed(t, h, l, nil, changes.AddDisk{Path: disk})
	for _, name := range []string{"disk1", "disk2"} {
		changed(t, h, l, nil, changes.RemoveDisk{Disk: name, Delete: true})
	}
	wantEntries(t, filepath.Join(storage, "other"), 1)
}

func TestCloneOfAnAnnexedDisk(t *testing.T) {
	storage, l, _, disk := annexed(t)
	for _, c := range []struct {
		to, want string
		keeps    bool
	}{{"volume/a", "other", true}, {"volume/b", "volume", false}, {"other/c", "other", true}} {
		clone := vm.Clone{From: l.folder, To: filepath.Join(storage, c.to), Keeps: func(string) bool { return c.keeps }}
		if _, err := clone.Make(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantData(t, storage, clone.To, c.want, disk)
	}
	failing := vm.Clone{
		From: l.folder, To: filepath.Join(storage, "volume", "d"), Keeps: func(string) bool { return true },
		Seed: func(string, string, vm.Settings) error { return errors.New("no seed") },
	}
	if _, err := failing.Make(t.Context()); err == nil {
		t.Error("a clone without its seed succeeded")
	}
	wantEntries(t, filepath.Join(storage, "other"), 3) // the annexes of web and a, and c

	if err := os.Chmod(vm.SettingsPath(l.folder), 0o666); err != nil {
		t.Fatal(err)
	}
	failing.Seed = nil
	if _, err := failing.Make(t.Context()); err == nil || !strings.Contains(err.Error(), "chmod go-w") {
		t.Errorf("clone of a VM whose settings everybody can write = %v, want a refusal", err)
	}
}

func TestRestoreOfAnAnnexedDisk(t *testing.T) {
	storage, l, h, disk := annexed(t)
	_, files, err := h.PointFiles(l.folder)
	if err != nil {
		t.Fatal(err)
	}
	var fault error
	p := vm.FromPoint{Files: files, Sizes: map[string]int64{"disk0.raw": 1 << 20, disk: 1 << 20}, Write: func(paths map[string]string) error {
		return errors.Join(os.WriteFile(paths["disk0.raw"], nil, 0o600), os.WriteFile(paths[disk], []byte("data"), 0o600), fault)
	}}
	for name, volume := range map[string]string{"a": "other", "b": "volume"} {
		p.Folder, p.Keeps = filepath.Join(storage, "volume", name), func(string) bool { return volume == "other" }
		if _, err := p.Make(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantData(t, storage, p.Folder, volume, disk)
	}
	p.Folder = l.folder
	p.Replace = true
	p.Keeps = func(string) bool { return true }
	fault = errors.New("the target is gone")
	if _, err := p.Make(t.Context()); !errors.Is(err, fault) {
		t.Errorf("Make = %v, want %v", err, fault)
	}
	wantEntries(t, filepath.Join(storage, "other"), 2) // the annexes of web and a
	wantData(t, storage, l.folder, "other", "")
}
