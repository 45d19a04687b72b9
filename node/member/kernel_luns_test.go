package member

import (
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

const byISCSI, byKernel = "iscsi://192.0.2.1:3260/iqn.2026-11.test:san/1", "/dev/disk/by-id/wwn-1"

// withDisk returns a member whose cluster has a disk with that URL, or none.
func withDisk(url string) *Member {
	return newTestMember(1, func(s *pb.State) {
		if url != "" {
			s.Disks = map[string]*pb.Disk{"naa.1": {Id: "naa.1", Url: url, NodeUrls: map[uint64]string{1: url}}}
		}
	})
}

func TestRouteOfALUNThatIsListedTwice(t *testing.T) {
	listed := []*apipb.Lun{{Id: "naa.1", Url: byISCSI}, {Id: "naa.1", Url: byKernel}}
	for _, c := range []struct{ have, named, want string }{
		{"", "", byKernel},
		{"", "naa.1", byKernel},
		{"", byISCSI, byISCSI},
		{byISCSI, "", byISCSI},
		{byKernel, byISCSI, byISCSI},
	} {
		for _, l := range listed {
			if used := !withDisk(c.have).prefersOtherRoute(l, listed, c.named); used != (l.Url == c.want) {
				t.Errorf("with the disk %q and %q named, %s is used: %v; want only %s", c.have, c.named, l.Url, used, c.want)
			}
		}
	}
}

func TestChosenKernelDeviceIsKept(t *testing.T) {
	d := &pb.Disk{Id: "naa.1", Url: byISCSI, NodeUrls: map[uint64]string{1: byISCSI}}
	if why := withDisk(byKernel).checkUnnamedLUN(d, "", true); why != "" || d.Url != byKernel || d.NodeUrls[1] != byKernel {
		t.Errorf("after the LUN was found through iSCSI, the disk is %v (%q); want it to keep %s", d, why, byKernel)
	}
}
