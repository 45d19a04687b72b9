package member

import (
	"maps"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// TestLUNOfTheKernelWithDataMustBeNamed checks that a non-empty kernel LUN is added only by name, and that a
// known disk keeps its URLs.
func TestLUNOfTheKernelWithDataMustBeNamed(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) {
		s.Disks = map[string]*pb.Disk{"known": {Id: "known", Url: "/dev/old", NodeUrls: map[uint64]string{1: "/dev/old"}}}
	})
	found := func(id, url string) *pb.Disk {
		return &pb.Disk{Id: id, Url: url, NodeUrls: map[uint64]string{1: url, 2: url}}
	}
	if why := m.checkUnnamedLUN(found("new", "/dev/x"), "swap space"); !strings.Contains(why, "clusterctl disk add /dev/x") {
		t.Errorf("checkUnnamedLUN of a LUN with data = %q, want it to suggest `clusterctl disk add /dev/x`", why)
	}
	known := found("known", "/dev/x")
	if why := m.checkUnnamedLUN(found("new", "/dev/x"), "") + m.checkUnnamedLUN(found("new", "iscsi://a/b/1"), "swap space") +
		m.checkUnnamedLUN(known, "a shared volume"); why != "" {
		t.Errorf("an empty, an iSCSI or a known LUN was skipped: %s", why)
	}
	if known.Url != "/dev/old" || !maps.Equal(known.NodeUrls, map[uint64]string{1: "/dev/old", 2: "/dev/x"}) {
		t.Errorf("known disk = %v, want it to keep the URL /dev/old", known)
	}
}

func TestNodesNeedHostIDsOfTheirOwn(t *testing.T) {
	h := distinctHosts{}
	for _, c := range []struct {
		node, lun, host string
		refused         bool
	}{
		{"s1", "a", "1", false},
		{"s1", "b", "1", false},
		{"s2", "a", "2", false},
		{"s1", "c", "", false},
		{"s2", "c", "", false},
		{"s3", "a", "1", true},
	} {
		if err := h.add(&apipb.Lun{Id: c.lun, HostId: c.host}, c.node); (err != nil) != c.refused {
			t.Errorf("add(%+v) = %v, want refused: %v", c, err, c.refused)
		}
	}
}
