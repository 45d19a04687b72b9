package cli

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPreviewOfAScreenshotWritesNoFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "screen.png")
	r := newFake(t).run(t, "vm", "screenshot", "web1", file, "--check")
	if _, err := os.Lstat(file); r.status != 0 || err == nil {
		t.Errorf("vm screenshot --check has the status %d, and has written its file = %v, want 0 and no file", r.status, err == nil)
	}
	r = newFake(t).run(t, "vm", "screenshot", "web1", file)
	if got, err := os.ReadFile(file); r.status != 0 || string(got) != "a picture" {
		t.Errorf("vm screenshot has the status %d, and has written %q (%v), want 0 and the picture", r.status, got, err)
	}
}
