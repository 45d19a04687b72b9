package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCloudInitIsReadLocally checks that cloud-init files are read on the client and that a private key is
// never sent.
func TestCloudInitIsReadLocally(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	user := file("user.yaml", "#cloud-config\npackages: [nginx]\n")
	public := file("id.pub", "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDGpz0ZbZwx6oXPpzk8m0bc2TgnKl8eYBWpeSLAJjS9x anna@pc")
	private := file("id", "-----BEGIN OPENSSH PRIVATE KEY-----\n")
	create := []string{"vm", "create", "web", "--disk-size", "1GiB", "--network", "br0"}
	f := newFake(t)
	if r := f.run(t, append(create, "--cloud-init", user, "--ssh-key", public, "--ssh-key", public,
		"--address", "192.0.2.10/24", "--dns", "192.0.2.1,192.0.2.2")...); r.status != 0 {
		t.Fatalf("vm create with cloud-init = %+v, want status 0", r)
	}
	for _, want := range []string{"packages: [nginx]", "ssh-ed25519 AAAAC3", `dns:"192.0.2.2"`} {
		if !strings.Contains(f.asked[0], want) {
			t.Errorf("%s has no %s", f.asked[0], want)
		}
	}
	f = newFake(t)
	if r := f.run(t, append(create, "--ssh-key", private)...); r.status != 2 || !strings.Contains(r.err, "private SSH key") ||
		len(f.asked) > 0 {
		t.Errorf("vm create with a private key = %+v with requests %v, want status 2 and no request", r, f.asked)
	}
}
