package tempdir

import (
	"path/filepath"
	"testing"
)

func TestFallbackIsUsedOnlyWhenItHelps(t *testing.T) {
	good, other := t.TempDir(), t.TempDir()
	missing := filepath.Join(good, "missing")
	const unwritable = "/proc" // even root cannot create files there
	for _, c := range []struct{ preferred, other, want string }{
		{good, other, good}, {missing, other, other}, {unwritable, other, other}, {missing, unwritable, missing},
	} {
		if got := firstUsable(c.preferred, c.other); got != c.want {
			t.Errorf("firstUsable(%s, %s) = %s, want %s", c.preferred, c.other, got, c.want)
		}
	}
}
