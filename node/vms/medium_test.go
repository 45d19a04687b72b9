package vms

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestMediumMayChange checks that the ISO image of a saved VM cannot be changed.
func TestMediumMayChange(t *testing.T) {
	s := &pb.State{Groups: map[string]*pb.Group{
		"sql01": {Type: "vm"}, "slept": {Type: "vm", Saved: &pb.SavedState{}}, "sleeps": {Type: "vm", Saving: &pb.Saving{}},
		"shop": {Type: "role"},
	}}
	for _, c := range []struct{ name, want string }{
		{"sql01", ""},
		{"created-not-added", ""},
		{"slept", "start it first"},
		{"sleeps", "start it first"},
		{"shop", "is not a VM"},
	} {
		err := mediumMayChange(s, c.name)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}
