package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/agent"
	"quorate/node/options"
)

// TestDirectoryWithFilesNeedsRoot checks that a remote caller cannot make a non-empty directory a volume,
// which would expose its files to VMs.
func TestDirectoryWithFilesNeedsRoot(t *testing.T) {
	server := &agent.Server{Opt: options.Node{DirectoryGuard: func(string) (string, error) { return "nfs", nil }}}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := emptyDirectory(server, dir); err != nil {
		t.Error(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "ann"), 0o700); err != nil {
		t.Fatal(err)
	}
	err := emptyDirectory(server, dir)
	if connect.CodeOf(err) != connect.CodePermissionDenied ||
		!strings.Contains(err.Error(), dir) || !strings.Contains(err.Error(), "as root on a node") {
		t.Errorf("directory with files = %v, want PermissionDenied with the directory and the remedy", err)
	}
}
