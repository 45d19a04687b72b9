package trio

import (
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

// TestPeerGivesAVMNoPrivateFile lets root at the first site name files of the second, which has the same file system here.
func TestPeerGivesAVMNoPrivateFile(t *testing.T) {
	t.Parallel()
	a, b := twoSites(t)
	b.create("other", "data")
	medium := filepath.Join(b.dir, Volume, "setup.iso")
	b.must(nil, os.WriteFile(medium, nil, 0o600))
	folder := filepath.Join(a.dir, Volume, "m")
	for _, c := range []struct{ name, iso, want string }{
		{"key", filepath.Join(b.Nodes[0].opt.IdentityDir(), "node.key"), ""},
		{"disk", filepath.Join(b.dir, Volume, "other", "disk0.raw"), ""},
		{"medium", medium, medium},
	} {
		settings, err := vm.Load(folder)
		a.must(nil, err)
		settings.ISO = c.iso
		text, err := settings.Encode()
		a.must(nil, err)
		a.must(nil, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
		a.must(a.api.ReplicaSync(t.Context(), connect.NewRequest(&apipb.ReplicaRequest{Machine: "m"})))
		updates, err := b.api.ReplicaTest(t.Context(), connect.NewRequest(&apipb.ReplicaTestRequest{Machine: "m", NewName: c.name}))
		b.must(nil, err)
		for updates.Receive() {
		}
		b.must(nil, updates.Err())
		if got, err := vm.Load(filepath.Join(b.dir, Volume, c.name)); err != nil || got.ISO != c.want {
			t.Errorf("the peer has named %s, and the VM has the ISO image %q (%v), want %q", c.iso, got.ISO, err, c.want)
		}
	}
}
