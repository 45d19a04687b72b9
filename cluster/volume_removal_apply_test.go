package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func removeDisk(id string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_DiskRemove{DiskRemove: &pb.DiskRemove{Disk: id}}}
}

func (d *db) addDiskAt(id, portal string) {
	d.must(&pb.Command{Kind: &pb.Command_PortalAdd{PortalAdd: &pb.PortalAdd{Portal: portal}}})
	d.must(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: id, Url: "iscsi://" + portal + "/iqn/1"}}}})
}

func TestSANIsRetiredFromTheTop(t *testing.T) {
	d := newDB(t)
	const oldSAN, newSAN = "192.0.2.1:3260", "192.0.2.2:3260"
	d.addDiskAt("old", oldSAN)
	d.addDiskAt("new", newSAN)
	forget := &pb.Command{Kind: &pb.Command_PortalRemove{PortalRemove: &pb.PortalRemove{Portal: oldSAN}}}
	d.refused(forget, "clusterctl disk remove 'Cluster Disk 3'")
	d.refused(removeDisk("q"), "clusterctl quorum set")
	d.refused(removeDisk("v"), "clusterctl csv remove Volume1")
	d.s.Disks["old"].Claim = &pb.Claim{Id: 1, Node: 2, Purpose: "a test"}
	d.refused(removeDisk("old"), "a test")
	d.s.Disks["old"].Claim = nil
	d.must(removeDisk("old"))
	d.must(forget)
	if len(d.s.Portals) != 1 || d.s.Portals[0] != newSAN {
		t.Errorf("the portals are %q, want only the new one", d.s.Portals)
	}
	d.addDiskAt("next", newSAN)
	if name := d.s.Disks["next"].Name; name != "Cluster Disk 5" {
		t.Errorf("the next disk is %s, want Cluster Disk 5, since Cluster Disk 4 exists", name)
	}
}
