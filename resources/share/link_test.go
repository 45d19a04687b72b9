package share

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestShareDoesNotFollowOthersLinks checks that only links created by root are followed.
func TestShareDoesNotFollowOthersLinks(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(os.Mkdir(in("a"), 0o700), os.Symlink("a", in("roots")), os.Symlink("/etc", in("a/theirs")),
		os.Symlink("loop", in("loop")), os.Lchown(in("a/theirs"), 65534, 65534)); err != nil {
		t.Skip("it takes root:", err)
	}
	for path, ok := range map[string]bool{
		"a": true, "a/new/one": true, "roots": true, "roots/new": true, "a/../a": true,
		"a/theirs": false, "a/theirs/ssh": false, "roots/theirs": false, "loop": false,
	} {
		if _, err := (Share{Path: dir + "/" + path}).resolve(makeDir); (err == nil) != ok {
			t.Errorf("checking the links in %s = %v, want accepted = %v", path, err, ok)
		}
	}
}
