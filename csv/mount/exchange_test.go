package mount_test

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A restore replaces a VM in this way, while other nodes have its files in their caches.
func TestDirectoriesAreExchanged(t *testing.T) {
	r := newRig(t, memoryLUN(256<<20))
	a, b := r.mount(1), r.mount(2)
	for _, name := range []string{"old", "new"} {
		must(t, os.Mkdir(filepath.Join(a.dir, name), 0o755))
		must(t, os.WriteFile(filepath.Join(a.dir, name, "disk"), []byte(name), 0o600))
	}
	check := func(when string, contents map[string]string) {
		for _, root := range []string{a.dir, b.dir} {
			for name, want := range contents {
				path := filepath.Join(root, name, "disk")
				if got, err := os.ReadFile(path); string(got) != want {
					t.Errorf("%s the exchange, %s has %q, %v; want %q", when, path, got, err, want)
				}
			}
		}
	}
	check("before", map[string]string{"old": "old", "new": "new"})
	must(t, unix.Renameat2(unix.AT_FDCWD, filepath.Join(a.dir, "new"), unix.AT_FDCWD, filepath.Join(a.dir, "old"), unix.RENAME_EXCHANGE))
	check("after", map[string]string{"old": "new", "new": "old"})
}
