package share

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestShareNeedsItsDisk(t *testing.T) {
	srv, dir, _ := server(t)
	s := Share{Server: srv, Path: filepath.Join(dir, "pub"), Clients: []string{"*"}, Options: "rw", Disk: dir}
	if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "is not mounted") {
		t.Errorf("Start without the disk = %v, want a refusal", err)
	}
}

func TestCheckNoticesALinkInThePlaceOfTheShare(t *testing.T) {
	srv, dir, answer := server(t)
	s := Share{Server: srv, Path: filepath.Join(dir, "pub"), Clients: []string{"*"}, Options: "rw"}
	must(t, s.Start(t.Context()))
	must(t, os.Remove(s.Path))
	must(t, os.Symlink(t.TempDir(), s.Path))
	answer <- true
	if _, err := s.Check(t.Context(), false); err == nil {
		t.Error("Check accepts a share whose directory has become a link")
	}
}
