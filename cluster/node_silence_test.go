package cluster

import (
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/node/noded/lease/storagelease"
)

// silentFor returns a script's cluster whose node s2, with a VM, has been isolated for a time.
func silentFor(t *testing.T, wait string) (*play, *pb.Node) {
	t.Helper()
	p := newPlay(t)
	for _, line := range []string{"cluster s1=8192 s2=8192 s3=8192", "vm sql 512 s2", "isolate s2", "wait " + wait} {
		p.line(line)
	}
	return p, p.State().Nodes[2]
}

func TestOnlyGroupsWithoutDisksLeaveASilentNodeAfterItsLease(t *testing.T) {
	p, n := silentFor(t, "3s")
	service, withDisk := &pb.Group{Type: "role", Owner: 2}, &pb.Group{Type: "role", Owner: 2, Volume: "Volume1"}
	granted := p.now // as if another leader had renewed the lease
	in := Input{Self: 1, State: p.State(), Holdings: p.Holdings(), LeaderSince: p.began, Heard: map[uint64]Heard{2: {Granted: granted}}}
	for _, after := range []time.Duration{normal.Lease - time.Second, 2 * normal.Lease} {
		in.Now = granted.Add(after)
		w := p.c.watchOf(in, n)
		for _, cmd := range p.c.recordWait(in, n, w, wait{n.Silence.Cause, w.recorded}) {
			p.must(cmd)
		}
		if got, want := stoppedInSilence(p.State(), service), after > normal.Lease; got != want {
			t.Errorf("%v after the last renewal, the service may move: %v, want %v", after, got, want)
		}
	}
	if stoppedInSilence(p.State(), withDisk) || stoppedInSilence(p.State(), p.State().Groups["sql"]) {
		t.Error("a VM or a group with a disk may leave a silent node without a fence")
	}
}

func TestEndOfALeaseIsValidForOneSilence(t *testing.T) {
	p, n := silentFor(t, "3s")
	p.must(&pb.Command{Kind: &pb.Command_NodeSilence{NodeSilence: &pb.NodeSilence{Node: 2, Epoch: n.Epoch, LeaseOver: n.Silence.Id + 1}}})
	if n.Silence.LeaseOver {
		t.Error("the end of the lease in another silence was applied, although the node may have had a lease since")
	}
}

func TestEachNodeHasItsOwnLeaseSlot(t *testing.T) {
	s := &pb.State{Cluster: &pb.Cluster{Format: Format}, Nodes: map[uint64]*pb.Node{}}
	for id := uint64(1); id <= storagelease.Slots+1; id++ {
		s.Nodes[id] = &pb.Node{Id: id}
	}
	d, last := newDatabase(s), s.Nodes[storagelease.Slots+1]
	d.assignLeaseSlots()
	if s.Nodes[storagelease.Slots].LeaseSlot != storagelease.Slots || last.LeaseSlot != 0 {
		t.Fatalf("the last two nodes have the slots %d and %d, want the last and none", s.Nodes[storagelease.Slots].LeaseSlot, last.LeaseSlot)
	}
	delete(s.Nodes, 7)
	d.assignLeaseSlots()
	if last.LeaseSlot != 7 {
		t.Errorf("the node without a slot got %d, want that of the removed node", last.LeaseSlot)
	}
}

func TestRevocationAfterAForceSparesCurrentNodes(t *testing.T) {
	d := newDB(t)
	d.s.Cluster.Format, d.s.Cluster.Incarnation = Format, forcedBy+1
	first := firstEpochOf(d.s)
	d.raiseEpochs(first)
	added := &pb.Node{Name: "new", Facts: &pb.NodeFacts{Format: Format}}
	id := d.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: added}}}).Number
	if got := revokeBelow(d.s, Local{KeeperEpoch: first + 1}); got != first {
		t.Errorf("revokeBelow = %d after a node was added, want the incarnation's first epoch %d", got, first)
	}
	d.s.Nodes[id].Epoch = 3 // as an earlier release has added it
	if got := revokeBelow(d.s, Local{KeeperEpoch: first + 1}); got > 3 {
		t.Errorf("revokeBelow = %d, which revokes the lease of a node at epoch 3", got)
	}
}

// TestLeaderWithoutHeartbeatsYields checks that only a volume on which heartbeats can be read keeps the leadership on a node.
func TestLeaderWithoutHeartbeatsYields(t *testing.T) {
	for name, other := range map[string]*pb.Volume{
		"its own local volume":   {Directory: "/srv", LocalNode: "s1", Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}}},
		"another's local volume": {Directory: "/srv", LocalNode: "s3", Status: map[uint64]*pb.VolumeStatus{3: {State: "direct"}}},
		"a closed volume":        {Disk: "other", Maintenance: true, Status: map[uint64]*pb.VolumeStatus{1: {State: Closed}}},
		"an unattached volume":   {Directory: "/mnt"},
	} {
		p, n := silentFor(t, "3s")
		s := p.State()
		s.Volumes["Volume1"].Status[1].State, s.Volumes["Other"] = PathLost, other
		w := p.c.watchOf(Input{}, n)
		w.blind, w.gain = w.read.Add(time.Second), true
		in := Input{Self: 1, Leader: 1, State: s, CaughtUp: map[uint64]bool{3: true}}
		in.Conf.Voters = []uint64{1, 2, 3}
		if got := p.c.yieldToNodeWithStorage(in); len(got) != 1 || got[0].ID != 3 {
			t.Errorf("with %s, a leader without the SAN makes the changes %v, want a transfer to s3", name, got)
		}
	}
}
