package directory

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestProbeFollowsNoLink(t *testing.T) {
	dir, private := t.TempDir(), filepath.Join(t.TempDir(), "private")
	d := New(dir)
	err := errors.Join(d.Mark(t.Context(), "id"), os.WriteFile(private, []byte("kept"), 0o600),
		os.Symlink(private, filepath.Join(dir, metaDir, "node-s1")))
	if err != nil {
		t.Fatal(err)
	}
	err = d.Probe(t.Context(), "id", "s1", "probe")
	if text, _ := os.ReadFile(private); err == nil || string(text) != "kept" {
		t.Errorf("Probe through a link = %v, and the node's file has %q; want an error and \"kept\"", err, text)
	}
}
