package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestServerTakesThePlaceOfItsNamesake(t *testing.T) {
	d := newDB(t)
	s := d.State()
	s.Groups["sql"].Policy = &pb.GroupPolicy{Preferred: []uint64{2}, Possible: []uint64{2}}
	s.VirtualNetworks = map[string]*pb.VirtualNetwork{"LAN": {Name: "LAN", Bridge: "br0", Nodes: map[uint64]string{2: "br7"}}}
	s.Nodes[2].Site, s.Nodes[2].Classes = "cellar", []string{"fast"}
	s.Nodes[2].Power = &pb.PowerSwitch{Agent: "fence_ipmilan"}
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	if waits := RemovalWaits(s, s.Nodes[2]).String(); !strings.Contains(waits, "Volume1") || strings.Contains(waits, "sql") {
		t.Errorf("the removal waits because %s, want the volume named, and not the VM that can run nowhere else", waits)
	}
	d.must(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Volume1", Epoch: 1, To: 1}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
	if name := NodeNamed(d.State(), 2); name != "s2" {
		t.Errorf("policies call the removed node %q, want s2", name)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: "S2", Facts: &pb.NodeFacts{Format: Format}}}}})
	s = d.State()
	n, policy := s.Nodes[3], s.Groups["sql"].Policy
	if n.Site != "cellar" || len(n.Classes) != 1 || s.VirtualNetworks["LAN"].Nodes[3] != "br7" || len(s.FormerNodes) > 0 ||
		!slices.Equal(slices.Concat(policy.Preferred, policy.Possible), []uint64{3, 3}) {
		t.Errorf("the new node is %v, with the policy %v and the networks %v; want all of the old one", n, policy, s.VirtualNetworks)
	}
	if n.Power != nil {
		t.Errorf("the new node has the fence agent %v, want none, since that of the old one may control other hardware", n.Power)
	}
}

// TestServerWithVMsOnItsOwnDisksCanBeReplaced replaces the system disk of a server whose other disks have a volume.
func TestServerWithVMsOnItsOwnDisksCanBeReplaced(t *testing.T) {
	d := newDB(t)
	add := &pb.VolumeAdd{Name: "Own", Directory: "/srv", DirectoryId: "1", LocalNode: "s2"}
	d.must(&pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: add}})
	d.State().Groups["sql"].Volume = "Own"
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.must(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Volume1", Epoch: 1, To: 1}}})
	if own, other := PinnedTo(d.State(), 2), PinnedTo(d.State(), 1); !slices.Equal(own, []string{"sql"}) || other != nil {
		t.Errorf("%v can run only on s2, and %v only on s1; want sql, and none", own, other)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: "S2", Facts: &pb.NodeFacts{Format: Format}}}}})
	if s := d.State(); !IsMeantFor(s.Volumes["Own"], s.Nodes[3]) {
		t.Errorf("the volume is on %s, want it on the new node S2", s.Volumes["Own"].LocalNode)
	}
}
