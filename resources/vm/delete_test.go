package vm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDelete(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"Том 1", "web"} {
		if _, err := Create(t.Context(), root, spec(name)); err != nil {
			t.Fatal(err)
		}
	}
	folder := filepath.Join(root, "Том 1")
	for _, file := range []string{"saved-3.state", "notes.txt", "disk1.raw", "snapshots/1"} {
		path := filepath.Join(folder, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	s.Disks = append(s.Disks, Disk{Path: "../web/disk0.raw"}, Disk{Path: filepath.Join(folder, "disk1.raw")})
	p := Place{Settings: s, Folder: folder}
	foreign, err := p.Foreign()
	if d := cmp.Diff([]string{"notes.txt", "snapshots/"}, foreign); d != "" || err != nil {
		t.Errorf("Foreign: %v (-want +got):\n%s", err, d)
	}
	if d := cmp.Diff([]string{filepath.Join(root, "web/disk0.raw")}, p.DisksElsewhere()); d != "" {
		t.Errorf("DisksElsewhere (-want +got):\n%s", d)
	}
	if err := Delete(folder); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"web"}, entries(t, root)); d != "" {
		t.Errorf("entries after Delete (-want +got):\n%s", d)
	}
}

// TestInterruptedDeleteIsCompleted checks that the next Create or Delete completes an interrupted deletion,
// and keeps directories with similar names.
func TestInterruptedDeleteIsCompleted(t *testing.T) {
	root := t.TempDir()
	left := filepath.Join(root, ".sql.deleted-abcdef27")
	for _, next := range []func() error{
		func() error { _, err := Create(t.Context(), root, spec("web")); return err },
		func() error { return Delete(filepath.Join(root, "web")) },
	} {
		for _, dir := range []string{left, filepath.Join(root, "sql.deleted-abcdef27"), filepath.Join(root, ".sql.deleted-by-me")} {
			if err := os.MkdirAll(filepath.Join(dir, "x"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := next(); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(left); !os.IsNotExist(err) {
			t.Errorf("Stat of the partly deleted %s = %v, want not exist", left, err)
		}
	}
	if d := cmp.Diff([]string{".sql.deleted-by-me", "sql.deleted-abcdef27"}, entries(t, root)); d != "" {
		t.Errorf("entries of the volume (-want +got):\n%s", d)
	}
	link := filepath.Join(root, "link")
	if err := os.Symlink("sql.deleted-abcdef27", link); err != nil {
		t.Fatal(err)
	}
	if err := Delete(link); err == nil {
		t.Error("Delete of a link succeeded, want an error")
	}
}
