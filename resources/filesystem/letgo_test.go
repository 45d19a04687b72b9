package filesystem

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestOnlyClientsWithOpenFilesAreExpired checks that only NFS clients with files open on the file system are
// expired.
func TestOnlyClientsWithOpenFilesAreExpired(t *testing.T) {
	nfsd, now := t.TempDir(), time.Unix(1_800_000_000, 0)
	must(t, os.WriteFile(filepath.Join(nfsd, "unlock_filesystem"), nil, 0o600))
	for client, states := range map[string]string{
		"3": `- 0x01: { type: open, access: rw, deny: --, superblock: "07:0a:12", filename: "db" }` + "\n",
		"4": `- 0x01: { type: open, access: r-, deny: --, superblock: "07:0b:12", filename: "db" }` + "\n",
		"5": "",
	} {
		dir := filepath.Join(nfsd, "clients", client)
		must(t, os.MkdirAll(dir, 0o700))
		must(t, os.WriteFile(filepath.Join(dir, "states"), []byte(states), 0o600))
		must(t, os.WriteFile(filepath.Join(dir, "ctl"), nil, 0o600))
	}
	s, m := nfsServer{control: nfsd, caches: nfsd}, &mount{at: "/srv/files", major: 7, minor: 10}
	flush := filepath.Join(nfsd, "nfsd.fh", "flush")
	must(t, os.MkdirAll(filepath.Dir(flush), 0o700))
	must(t, os.WriteFile(flush, []byte("1799999999\n"), 0o600))
	s.releaseClients(m, now)
	if b, err := os.ReadFile(flush); err != nil || string(b) != "1799999999\n" {
		t.Errorf("flush file after releaseClients = %q, %v; want 1799999999, without a second flush within a second", b, err)
	}
	s.forgetExports(now.Add(time.Second))
	if b, err := os.ReadFile(flush); err != nil || string(b) != "1800000001\n" {
		t.Errorf("flush file after forgetExports = %q, %v; want 1800000001", b, err)
	}
	for name, want := range map[string]string{
		"unlock_filesystem": "/srv/files\n", "clients/3/ctl": "expire\n", "clients/4/ctl": "", "clients/5/ctl": "",
	} {
		if told, err := os.ReadFile(filepath.Join(nfsd, name)); err != nil || string(told) != want {
			t.Errorf("%s contains %q, %v; want %q", name, told, err, want)
		}
	}
}
