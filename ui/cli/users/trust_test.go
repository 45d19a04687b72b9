package users

import (
	"os"
	"path/filepath"
	"testing"
)

// TestAccessFileIsPrivate checks that an access file is readable only by its owner, even if it replaces a
// world-readable file.
func TestAccessFileIsPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "anna.yaml")
	if err := os.WriteFile(path, []byte("what was there before, and is longer"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := writeSecret(path, []byte("a key")); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); info.Mode().Perm() != 0o600 || string(text) != "a key" {
		t.Errorf("access file has mode %v and contents %q, %v, want mode 0600 and \"a key\"", info.Mode(), text, err)
	}
}
