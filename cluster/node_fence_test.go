package cluster

import "testing"

// TestKeyTagsAreStable checks that key tags are stable, so that an upgraded cluster recognises its
// reservations.
func TestKeyTagsAreStable(t *testing.T) {
	for id, want := range map[string]uint32{"": 0x811c9dc5, "a": 0xe40c292c, "foobar": 0xbf9cf968} { // test vectors of FNV-1a
		if got := KeyTag(id); got != want {
			t.Errorf("the tag of %q is %x, want %x", id, got, want)
		}
	}
}
