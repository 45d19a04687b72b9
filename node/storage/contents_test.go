package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"quorate/resources/vm"
)

func TestContentsOfAVolume(t *testing.T) {
	storage := t.TempDir()
	root := filepath.Join(storage, "Volume1")
	for path, mib := range map[string]int{
		"sql/disk0.raw": 4, "sql/checkpoints/1-0.qcow2": 2, "web@abcdef/data.raw": 5, "base/disk0.raw": 4, ".trash/1/content": 3,
		"Media/setup.iso": 2, "notes.txt": 1,
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, slices.Repeat([]byte{1}, mib<<20), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(filepath.Join(root, "sql/disk0.raw"), 40<<20); err != nil {
		t.Fatal(err)
	}
	own, annexed := vm.Disk{Path: "disk0.raw", Size: 40 << 20}, vm.Disk{Path: filepath.Join(root, "web@abcdef/data.raw"), Size: 9 << 20}
	res, err := contentsOf(root, filepath.Join(root, "Media"), []vm.Place{
		{Name: "sql", Disks: []vm.Disk{own}, Folder: filepath.Join(root, "sql")},
		{Name: "base", Disks: []vm.Disk{own}, Template: true, Folder: filepath.Join(root, "base")},
		{Name: "web", Disks: []vm.Disk{own, annexed}, Folder: filepath.Join(storage, "Volume2", "web")},
	})
	var got []string
	for _, c := range res.GetContents() {
		got = append(got, fmt.Sprintln(c.Kind, c.Name, c.Used>>20, c.Checkpoints>>20, c.Promised>>20))
	}
	want := []string{
		"vm sql 6 2 40\n", "vm web 5 0 9\n", "template base 4 0 0\n", "trash .trash 3 0 0\n", "media Media 2 0 0\n", "other notes.txt 1 0 0\n",
	}
	if err != nil || !slices.Equal(got, want) || res.Promised != 49<<20 {
		t.Errorf("contents = %q with %d bytes promised (%v), want %q with 49 MiB", got, res.GetPromised(), err, want)
	}
}
