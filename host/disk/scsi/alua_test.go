package scsi

import "testing"

// Two groups as in SPC-4 6.37: 7 is in standby with two ports, 0x102 is preferred and optimized.
var twoGroups = []byte{0, 0, 0, 28, 0x02, 0x8f, 0, 7, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2, 0x80, 0x8f, 1, 2, 0, 0, 0, 1, 0, 0, 0, 3}

// The designators of a relative target port and of the target port group 0x102.
var portDesignators = []byte{0x51, 0x94, 0, 4, 0, 0, 0, 3, 0x51, 0x95, 0, 4, 0, 0, 1, 2}

func TestAccessStateOfAPort(t *testing.T) {
	for group, want := range map[int]Access{7: Standby, portGroup(portDesignators): Optimized, 1: ""} {
		if got, found := groupAccess(twoGroups, group); got != want || found != (want != "") {
			t.Errorf("groupAccess(%d) = %q, %v; want %q, %v", group, got, found, want, want != "")
		}
	}
	if got := portGroup(portDesignators[:15]); got != -1 {
		t.Errorf("portGroup of a truncated designator = %d, want -1", got)
	}
}

func FuzzPortGroups(f *testing.F) {
	for n := range len(twoGroups) {
		f.Add(twoGroups[:n], 0x102)
	}
	f.Add(portDesignators, 0)
	f.Fuzz(func(t *testing.T, b []byte, group int) {
		if a, found := groupAccess(b, group); found == (a == Symmetric) || portGroup(b) < -1 {
			t.Errorf("groupAccess = %q, %v; want an ALUA state exactly if the group is found", a, found)
		}
	})
}
