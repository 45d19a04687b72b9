package api

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// TestSettingsShowNoOtherFile checks that a user who can write to a volume cannot read a server's files
// through a symlink.
func TestSettingsShowNoOtherFile(t *testing.T) {
	r := newMediaRig(t)
	folder := filepath.Join(r.storage, "Volume1/web")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(r.secret, filepath.Join(folder, "web.yaml")); err != nil {
		t.Fatal(err)
	}
	res, err := r.admin.VmShow(t.Context(), connect.NewRequest(&apipb.VmShowRequest{Name: "web"}))
	if err == nil || !strings.Contains(err.Error(), "is a link") {
		t.Errorf("VmShow with symlinked settings = %v, %v; want an error about the link", res, err)
	}
	_, err = r.admin.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: "web"}))
	if err == nil || strings.Contains(err.Error(), "the host's own key") {
		t.Errorf("error = %v, want a refusal that does not disclose the file's content", err)
	}
}
