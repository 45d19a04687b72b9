package box

import (
	"os"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
)

func TestMountsOfTheMachineOutliveABox(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("namespaces need root")
	}
	dir := t.TempDir()
	server, err := fs.Mount(dir, &fs.Inode{}, &fs.Options{DirectMount: true})
	if err != nil {
		t.Skip("there is no FUSE:", err)
	}
	defer server.Unmount()
	if err := startBox(t).Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Error(err)
	}
}
