package cluster

import (
	"cmp"
	"fmt"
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

// TestWhoFencesOnAVolume checks that exactly one node removes a lost node's key, and that it is one that can.
func TestWhoFencesOnAVolume(t *testing.T) {
	for _, c := range []struct {
		name        string
		states      map[uint64]string // of the nodes 1, 3 and 4; node 1 has the fence
		coordinator uint64
		unmonitored uint64
		want        uint64
	}{
		{"all have a path", nil, 4, 0, 1},
		{"the fencer has no path", map[uint64]string{1: PathLost}, 4, 0, 4},
		{"the fencer is redirected", map[uint64]string{1: "redirected"}, 4, 0, 4},
		{"the lost node was the coordinator", map[uint64]string{1: PathLost}, 2, 0, 3},
		{"only one node has a path", map[uint64]string{1: PathLost, 3: "redirected"}, 2, 0, 4},
		{"no node has a path", map[uint64]string{1: PathLost, 3: PathLost, 4: PathLost}, 2, 0, 1},
		{"the fencer's clusterd does not run", nil, 4, 1, 4},
		{"the coordinator's clusterd does not run", map[uint64]string{1: "redirected"}, 4, 4, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDB(t)
			d.State().Cluster.Format = OldestFormat // which admits a node that reports no version
			for _, id := range []uint64{3, 4} {
				d.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: fmt.Sprint("s", id)}}}})
				d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: id}}})
			}
			d.State().Cluster.Format = Format
			d.State().Volumes["Volume1"].Coordinator = c.coordinator
			d.must(down(2, 1))
			d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
			up := []uint64{1, 3, 4}
			for _, id := range up {
				d.must(volumeSeen("Volume1", id, 1, cmp.Or(c.states[id], "direct")))
				d.State().Nodes[id].Unmonitored = id == c.unmonitored
			}
			fencers := slices.DeleteFunc(up, func(id uint64) bool {
				_, fences := find[FenceDisk](Act(d.State(), at(d, id)))
				return !fences
			})
			if !slices.Equal(fencers, []uint64{c.want}) {
				t.Errorf("nodes that remove the key = %v, want only %d", fencers, c.want)
			}
		})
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
