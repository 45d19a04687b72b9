// Package tempdir chooses the directory for a daemon's small temporary files, so that VMs can be started and backed up while the
// system disk is full or read-only.
package tempdir

import "os"

// fallback is in memory, and only root can write to it.
const fallback = "/run"

// Usable returns os.TempDir, or /run if only that can take new files.
func Usable() string { return firstUsable(os.TempDir(), fallback) }

// firstUsable returns preferred unless only other is usable, so that an error names the directory that the operator expects.
func firstUsable(preferred, other string) string {
	if !usable(preferred) && usable(other) {
		return other
	}
	return preferred
}

func usable(dir string) bool {
	if !hasSpace(dir) {
		return false
	}
	// Creating a file also finds a lack of inodes, and a file system that an error has made read-only.
	f, err := os.CreateTemp(dir, ".quorate-")
	if err != nil {
		return false
	}
	f.Close()
	return os.Remove(f.Name()) == nil
}
