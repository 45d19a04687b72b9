package witnessdir

import "testing"

func TestDirectoryIsFoundAgainFromItsWitness(t *testing.T) {
	for typed, want := range map[string]string{
		"/mnt/w/": "/mnt/w", "/": "/", " NFS://NAS:/a b/": "nfs://nas/a%20b", "nfs://nas/": "nfs://nas", "nfs://nas:2049": "nfs://nas",
		"mnt": "", "nfs:///w": "", `\\nas\w`: "",
	} {
		dir, valid := Clean(typed)
		if parent := Parent(Join(dir, "witness")); valid != (want != "") || valid && (dir != want || parent != want) {
			t.Errorf("%q is read as %q (valid: %v), and found again as %q; want %q", typed, dir, valid, parent, want)
		}
	}
}
