package trust

import (
	"errors"
	"testing"
)

func TestWhichNodesAreAdmitted(t *testing.T) {
	m := Members{Keys: map[uint64][]byte{1: []byte("key"), 2: nil}, Next: 5}
	for name, c := range map[string]struct {
		node uint64
		key  string
		want bool
	}{
		"a member":                    {1, "key", true},
		"a member with another key":   {1, "another", false},
		"a member that has said none": {2, "any", true},
		"one that was removed":        {3, "any", false},
		"one that is not known yet":   {5, "any", true},
	} {
		if err := m.Admits(c.node, []byte(c.key)); (err == nil) != c.want {
			t.Errorf("%s: Admits = %v, want admitted = %v", name, err, c.want)
		}
	}
	if err := m.Admits(3, nil); !errors.Is(err, ErrRemoved) {
		t.Errorf("Admits of a removed node = %v, want ErrRemoved", err)
	}
	for node, want := range map[uint64]bool{1: true, 2: true, 3: false, 9: false} {
		if err := m.Known(node); (err == nil) != want {
			t.Errorf("Known(%d) = %v, want known = %v", node, err, want)
		}
	}
	if err := (Members{}).Known(3); err != nil {
		t.Errorf("before anything is known: %v", err)
	}
	if err := (Members{}).Admits(3, nil); err != nil {
		t.Errorf("before anything is known: %v", err)
	}
}
