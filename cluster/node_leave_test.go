package cluster

import (
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/quorum"
)

func leave(node uint64, cancel bool) *pb.Command {
	return &pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: node, Cancel: cancel}}}
}

// TestNodeLeaves checks that a leaving node stops, hands over its volume and loses its vote before it is
// removed.
func TestNodeLeaves(t *testing.T) {
	d, c := newDB(t), NewController(normal)
	conf, changing := quorum.Configuration{Voters: []uint64{1, 2, FirstWitness}}, false
	step := func(want string, changes ...quorum.Change) {
		t.Helper()
		in := input(d, t0.Add(time.Minute), Heard{Raft: t0.Add(time.Minute), Renewed: t0.Add(time.Minute)})
		in.Conf, in.Changing = conf, changing
		got := c.Step(in)
		if kinds(got) != want || !slices.Equal(got.Changes, changes) {
			t.Fatalf("got %q and %v, want %q and %v", kinds(got), got.Changes, want, changes)
		}
		for _, cmd := range got.Commands {
			d.must(cmd)
		}
	}
	d.refused(leave(2, false), "live-migrate sql")
	id := d.must(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}}).Number
	d.must(&pb.Command{Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: "sql", Id: id, Epoch: 1}}})
	d.must(status(1, 2, pb.GroupState_GROUP_STATE_ONLINE))
	remove := &pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}}
	d.refused(remove, "Volume1")
	d.must(leave(2, false))
	d.refused(assign(2, 2), "not up")
	d.refused(leave(1, false), "no other node")
	step("", quorum.Change{Kind: quorum.Demote, ID: 2}, quorum.Change{Kind: quorum.Demote, ID: FirstWitness})
	local := Local{Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true}
	if acts := Act(d.State(), local); len(acts) != 1 || acts[0] != (Release{Epoch: 1, Leaving: true}) {
		t.Fatalf("actions of the leaving node = %v, want only Release of epoch 1 with Leaving", acts)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	if acts := Act(d.State(), local); len(acts) != 0 {
		t.Fatalf("actions of the leaving node after it stopped = %v, want none", acts)
	}
	d.refused(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}}, "is being removed from the cluster")
	noVote := []quorum.Change{{Kind: quorum.Demote, ID: 2}, {Kind: quorum.Demote, ID: FirstWitness}}
	step("VolumeAssign", noVote...)
	step("", noVote...) // the node still has its vote, so it is not removed
	conf.Outgoing = conf.Voters
	conf.Voters = []uint64{1}
	conf.Learners = []uint64{2, FirstWitness}
	step("")
	conf.Outgoing, changing = nil, true // a node may be getting a vote
	step("")
	changing = false
	step("NodeRemove")
	if d.State().Nodes[2] != nil || d.State().Volumes["Volume1"].Coordinator != 1 {
		t.Fatalf("state = %v, want node 2 removed and coordinator 1", d.State())
	}
	d.refused(leave(1, false), "last node")
}

// TestDeadNodeIsRemovedOnlyWhenFenced checks that a removal request does not replace fencing.
func TestDeadNodeIsRemovedOnlyWhenFenced(t *testing.T) {
	d, c := newDB(t), NewController(normal)
	d.must(down(2, 1))
	d.must(leave(2, false))
	d.refused(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}}, "has ")
	now := t0.Add(time.Minute)
	for range 4 { // the lease expires, the VM and the volume move, and then the node is removed
		for _, cmd := range c.Step(input(d, now, Heard{})).Commands {
			d.must(cmd)
		}
		if d.State().Nodes[2] == nil {
			t.Fatal("the node was removed while its key was still on the LUN")
		}
	}
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	for range 4 {
		in := input(d, now, Heard{})
		in.Conf = quorum.Configuration{Voters: []uint64{1}, Learners: []uint64{2, FirstWitness}}
		for _, cmd := range c.Step(in).Commands {
			d.must(cmd)
		}
	}
	if d.State().Nodes[2] != nil || d.State().Groups["sql"].Owner != 1 {
		t.Fatalf("state = %v, want node 2 removed and sql on node 1", d.State())
	}
}

// TestNodeRemovalIsCancelled checks that a node stays in service after its removal is cancelled.
func TestNodeRemovalIsCancelled(t *testing.T) {
	d := newDB(t)
	d.must(down(2, 1))
	d.must(leave(2, false))
	d.must(leave(2, true))
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_VolumeAssign{VolumeAssign: &pb.VolumeAssign{Name: "Volume1", Epoch: 1, To: 1}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 2, Epoch: 1}}})
}

// TestCoordinatorIsToldOfAFenceAfterItBegan checks that a coordinator that started while another node was
// being fenced learns of the fence. Otherwise it would wait for that node forever.
func TestCoordinatorIsToldOfAFenceAfterItBegan(t *testing.T) {
	d := newDB(t)
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2}}})
	local := Local{Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Volumes: map[string]LocalVolume{
		"Volume1": {State: "paused", Coordinating: true, Epoch: 1, Key: Key(KeyTag("c1"), 2, 1)},
	}}
	told := func() bool {
		for _, a := range Act(d.State(), local) {
			if c, ok := a.(Coordinate); ok && len(c.Evicted) == 1 && c.Evicted[0] == 1 {
				return true
			}
		}
		return false
	}
	if told() {
		t.Fatal("the coordinator is notified before node 1 is fenced")
	}
	d.must(proof(1, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	if !told() {
		t.Fatal("the coordinator is not notified of the fence")
	}
}
