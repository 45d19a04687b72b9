package treecopy

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantEqual(t *testing.T, tree *Tree, want bool) {
	t.Helper()
	if got, err := tree.Equal(t.Context()); err != nil || got != want {
		t.Fatalf("Equal = %v, %v, want %v", got, err, want)
	}
}

func TestCopyFollowsRandomChanges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	tree := &Tree{From: t.TempDir(), To: t.TempDir()}
	for round := range 60 {
		path := filepath.Join(tree.From, []string{"a", "b", "a/a", "a/b", "a/a/a"}[random.IntN(5)])
		// A step fails if its parent is not a directory.
		_ = os.RemoveAll(path)
		switch random.IntN(4) {
		case 0:
			_ = os.Mkdir(path, 0o750)
		case 1:
			_ = os.Symlink("nowhere", path)
		case 2:
			_ = os.WriteFile(path, []byte(strings.Repeat("x", round)), 0o640)
		}
		must(t, tree.Complete(t.Context()))
		wantEqual(t, tree, true)
	}
}

func TestCopyKeepsModeAndTimeAndSkips(t *testing.T) {
	tree := &Tree{From: t.TempDir(), To: t.TempDir(), KeepTimes: true}
	tree.Skip = func(rel string, _ fs.DirEntry) bool { return rel == "skipped" }
	file, then := filepath.Join(tree.From, "file"), time.Date(2020, 1, 2, 3, 4, 6, 0, time.UTC)
	must(t, os.WriteFile(file, []byte("data"), 0o604), os.Chtimes(file, then, then), os.MkdirAll(tree.From+"/skipped/below", 0o700))
	must(t, tree.Complete(t.Context()))
	info, err := os.Stat(tree.To + "/file")
	if entries, _ := os.ReadDir(tree.To); err != nil || len(entries) != 1 || info.Mode() != 0o604 || !info.ModTime().Equal(then) {
		t.Errorf("the copy has %v, and the file %v (%v); want only the file, with its mode and time", entries, info, err)
	}
	must(t, os.WriteFile(tree.To+"/file", []byte("date"), 0))
	wantEqual(t, tree, false)
}

func TestCopyIsNotCompleteWhileItsOriginalChanges(t *testing.T) {
	tree := &Tree{From: t.TempDir(), To: t.TempDir()}
	content := "x"
	grow := func(int64) {
		content += "x"
		must(t, os.WriteFile(tree.From+"/file", []byte(content), 0o600))
	}
	grow(0)
	tree.Copied = grow
	if err := tree.Complete(t.Context()); !errors.Is(err, ErrChanging) {
		t.Errorf("Complete = %v, want ErrChanging", err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (&Tree{From: tree.From, To: t.TempDir()}).Complete(cancelled); err == nil {
		t.Error("a cancelled copy is complete")
	}
}

func TestDirectoryWithANewModeKeepsItsFiles(t *testing.T) {
	tree := &Tree{From: t.TempDir(), To: t.TempDir()}
	must(t, os.Mkdir(tree.From+"/dir", 0o700), os.WriteFile(tree.From+"/dir/file", []byte("data"), 0o600))
	must(t, tree.Complete(t.Context()), os.Chmod(tree.From+"/dir", 0o750), tree.Complete(t.Context()))
	wantEqual(t, tree, true)
	if info, err := os.Stat(tree.To + "/dir"); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("the copy of the directory is %v (%v), want the mode 750", info, err)
	}
}

func TestLinkIsNotTakenForAnEmptyDirectory(t *testing.T) {
	dir := t.TempDir()
	tree := &Tree{From: t.TempDir() + "/link", To: t.TempDir()}
	must(t, os.WriteFile(dir+"/file", []byte("data"), 0o600), os.Symlink(dir, tree.From))
	if err := tree.Complete(t.Context()); err == nil || !strings.Contains(err.Error(), tree.From) {
		t.Errorf("Complete = %v, want a refusal that names the link", err)
	}
}
