package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestWriteReplacesFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	if err := os.WriteFile(path, []byte("before"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("now"), 0o600); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if text, _ := os.ReadFile(path); err != nil || string(text) != "now" || info.Mode().Perm() != 0o600 {
		t.Errorf("after Write: contents %q, info %v, error %v; want \"now\" with mode 0600", text, info, err)
	}
	if err := WriteLike(path, []byte("again"), info); err != nil {
		t.Fatal(err)
	}
	if left, _ := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("files after WriteLike = %v, want only the target", left)
	}
}

// TestFailedWriteLeavesNothing checks that no temporary file remains when the target path is a directory.
func TestFailedWriteLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "state", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Write(filepath.Join(dir, "state"), []byte("now"), 0o600); err == nil {
		t.Error("Write over a non-empty directory succeeded")
	}
	if left, _ := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("files after the failed Write = %v, want only the directory", left)
	}
}

func TestConcurrentWrites(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			if err := Write(path, []byte(strings.Repeat(fmt.Sprintln(i), 1000)), 0o600); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	text, err := os.ReadFile(path)
	lines := strings.Fields(string(text))
	for _, l := range lines {
		if l != lines[0] {
			t.Fatalf("the file mixes lines of two writers (read error: %v)", err)
		}
	}
	if len(lines) != 1000 {
		t.Errorf("the file has %d lines, want 1000", len(lines))
	}
}

func TestWriteRemovesAbandonedTemporaryFiles(t *testing.T) {
	dir := t.TempDir()
	files := []struct {
		name string
		age  time.Duration
		kept bool
	}{{".a.yaml.new-123", 2 * abandonedAfter, false}, {".a.yaml.new-456", 0, true}, {".a.yaml.new-notes", 2 * abandonedAfter, true}}
	for _, f := range files {
		path, modified := filepath.Join(dir, f.name), time.Now().Add(-f.age)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, modified, modified)); err != nil {
			t.Fatal(err)
		}
	}
	if err := Write(filepath.Join(dir, "b"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, err := os.Stat(filepath.Join(dir, f.name)); (err == nil) != f.kept {
			t.Errorf("after a write, Stat of %s (%v old) = %v, want kept = %v", f.name, f.age, err, f.kept)
		}
	}
}
