package storage

import (
	"slices"
	"testing"

	"connectrpc.com/connect"

	"quorate/node/member"
)

func TestPortalsOfARequest(t *testing.T) {
	got, err := ReadPortals([]string{"iscsi://192.168.0.1", "192.168.0.2:3260,1", "192.168.0.3/24, [2001:db8::1]"})
	if want := []string{"192.168.0.1:3260", "192.168.0.2:3260", "192.168.0.3:3260", "[2001:db8::1]:3260"}; err != nil ||
		!slices.Equal(got, want) {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
	if _, err := ReadPortals([]string{"192.168.0.1", "http://san"}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("readPortals with a URL = %v, want InvalidArgument", err)
	}
	if got, err := ReadPortals(nil); got != nil || err != nil {
		t.Errorf("readPortals(nil) = %q, %v; want nil, nil", got, err)
	}
}

func TestLUNsAsPeopleNameThem(t *testing.T) {
	const id, serial, url = "naa.600140571ab", "LABV0002", "iscsi://192.168.0.1:3260/iqn.2011-08.example:SAN/2"
	for word, want := range map[string]bool{
		id: true, "NAA.600140571AB": true, "labv0002": true, url: true, "ISCSI://192.168.0.1/IQN.2011-08.Example:san/2": true,
		"iscsi://192.168.0.1/iqn.2011-08.example:san/3": false,
		"": false, "naa.6": false, "iscsi://192.168.0.2/iqn.2011-08.example:san/2": false, "/dev/sdb": false,
	} {
		if got := member.IsLUN(word, id, serial, url); got != want {
			t.Errorf("%q: %v, want %v", word, got, want)
		}
	}
	if member.IsLUN("", "", "", "") || !member.IsLUN("/dev/sdb", id, "", "/dev/sdb") {
		t.Error("IsLUN matches an empty name, or does not match a LUN by its device path")
	}
}
