package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// dbWithTwoDisks returns a database with Volume2 on its own disk, coordinated by s1.
func dbWithTwoDisks(t *testing.T) *db {
	d := newDB(t)
	d.must(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: "w", Size: 1 << 30}}}})
	d.must(&pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: "w", Coordinator: 1}}})
	return d
}

func volumeSeen(volume string, node, epoch uint64, state string) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_VolumeReport{
			VolumeReport: &pb.VolumeReport{Name: volume, Node: node, NodeEpoch: epoch, Status: &pb.VolumeStatus{State: state}},
		},
	}
}

// TestGroupWaitsForTheFenceOnItsOwnDisks checks that a lost LUN delays only the failover of groups stored on
// it. The previous format has another rule.
func TestGroupWaitsForTheFenceOnItsOwnDisks(t *testing.T) {
	d := dbWithTwoDisks(t)
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.refused(assign(1, 1), "not yet fenced")
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.State().Cluster.Format = lostFormat - 1
	d.refused(assign(1, 1), "not yet fenced")
	d.State().Cluster.Format = lostFormat
	d.must(assign(1, 1))

	d = dbWithTwoDisks(t)
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "w"))
	d.refused(assign(1, 1), "not yet fenced")
}

// TestNodeIsFencedWhereALUNIsReached checks that a partly fenced node can return or be removed only if no
// node reaches the remaining LUN.
func TestNodeIsFencedWhereALUNIsReached(t *testing.T) {
	d := dbWithTwoDisks(t)
	d.must(volumeSeen("Volume2", 1, 1, "direct"))
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.must(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Volume1", Epoch: 1, To: 1}}})
	if fenced, _ := FencedWhereReached(d.State(), d.State().Nodes[1]); fenced {
		t.Fatal("a node that is up is considered fenced")
	}
	up := &pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}}
	d.refused(up, "not yet fenced")
	d.must(volumeSeen("Volume2", 1, 1, PathLost))
	if fenced, without := FencedWhereReached(d.State(), d.State().Nodes[2]); !fenced || !slices.Equal(without, []string{"Volume2"}) {
		t.Fatalf("FencedWhereReached = %v, %v, want true, [Volume2]", fenced, without)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}})
	if v := d.State().Volumes["Volume2"]; !leftKey(v, 2) || leftKey(d.State().Volumes["Volume1"], 2) {
		t.Fatalf("LeftKeys of Volume2 = %v, want the key of node 2 left on Volume2 and not on Volume1", v.LeftKeys)
	}
	d.must(volumeSeen("Volume2", 2, 2, PathLost))
	if !leftKey(d.State().Volumes["Volume2"], 2) {
		t.Fatal("the left key was cleared by a node that does not reach the LUN")
	}
	d.must(volumeSeen("Volume2", 1, 1, "direct"))
	l := at(d, 1)
	if f, ok := find[FenceDisk](Act(d.State(), l)); !ok || f.Volume != "Volume2" || f.Node != 2 || f.Epoch != 1 {
		t.Fatalf("FenceDisk after node 1 reached the LUN again = %+v, want Volume2, node 2, epoch 1", f)
	}
	d.must(volumeSeen("Volume2", 2, 2, "direct"))
	if leftKey(d.State().Volumes["Volume2"], 2) {
		t.Fatal("the node has opened the LUN again, and its old key is still waited for")
	}
}

// TestNodeReportsAPartialStop checks that a node's stop report fences it on the disks without writes
// in flight.
func TestNodeReportsAPartialStop(t *testing.T) {
	d := dbWithTwoDisks(t)
	d.must(&pb.Command{
		Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true, Unsettled: []string{"w"}}},
	})
	f := d.State().Nodes[2].Fence
	if f.DoneMs != 0 || !DoesNotAnswer(f) || !CannotWriteTo(f, "v") || CannotWriteTo(f, "w") {
		t.Fatalf("fence = %v, want complete except for disk w", f)
	}
	d.must(assign(1, 1))
}

// TestVMOnALostLUNCanBeRemoved checks that an administrator can stop and remove a VM, and then its
// volume, although its node is dead and no other node can take it over.
func TestVMOnALostLUNCanBeRemoved(t *testing.T) {
	remove := &pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}}
	for _, evicted := range []bool{false, true} {
		d := newDB(t)
		d.must(volumeSeen("Volume1", 1, 1, PathLost))
		d.must(down(2, 1))
		d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
		d.refused(remove, "not off") // the VM may still run on its node
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
		if evicted {
			d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
		}
		d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
		d.must(remove)
		d.must(&pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: "Volume1"}}})
		d.must(&pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: &pb.VolumeReport{
			Name: "Volume1", Node: 1, NodeEpoch: 1, CloseEpoch: d.State().Volumes["Volume1"].CloseEpoch, Status: &pb.VolumeStatus{State: Abandoned},
		}}})
		if cmds := removeVolumes(d.State()); len(cmds) != 1 {
			t.Fatalf("removeVolumes returned %d commands for the abandoned volume %v, want 1", len(cmds), d.State().Volumes["Volume1"])
		}
	}
}

// TestNoVolumeIsRemovedWhileNoNodeIsUp checks that a volume is kept while all nodes are down, because its LUN
// may still exist and hold the nodes' keys.
func TestNoVolumeIsRemovedWhileNoNodeIsUp(t *testing.T) {
	d := dbWithTwoDisks(t)
	d.must(&pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: "Volume2"}}})
	d.must(down(2, 1))
	d.must(down(1, 1))
	if cmds := removeVolumes(d.State()); len(cmds) != 0 {
		t.Fatalf("removeVolumes = %v, want no commands", cmds)
	}
}
