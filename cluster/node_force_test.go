package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// TestForceBeginsANewIncarnation checks that after Force the other nodes are down and must be fenced, and
// that the witness is a new voter.
func TestForceBeginsANewIncarnation(t *testing.T) {
	d := newDB(t)
	voter := d.State().Quorum.WitnessVoter
	said := strings.Join(ForceWarnings(d.State(), 1, map[uint64]bool{}), "\n")
	for _, want := range []string{"s2 does not answer", "sql may still run on s2", "its last event is from"} {
		if !strings.Contains(said, want) {
			t.Errorf("it does not say %q:\n%s", want, said)
		}
	}
	said = strings.Join(ForceWarnings(d.State(), 2, map[uint64]bool{1: true}), "\n")
	for _, want := range []string{"sql will be restarted on this node", "s1 answers"} {
		if !strings.Contains(said, want) {
			t.Errorf("ForceWarnings on the node that runs the VM =\n%s\nwant %q", said, want)
		}
	}
	d.Force(1, 5)
	s := d.State()
	if s.Cluster.Incarnation != 1<<16+1 || s.Quorum.WitnessVoter != voter+1 || s.Nodes[1].State != pb.NodeState_NODE_STATE_DOWN {
		t.Fatalf("state after Force = %v, want a new incarnation, a new witness voter and node 1 down", s)
	}
	n := s.Nodes[2]
	if n.State != pb.NodeState_NODE_STATE_DOWN || n.Fence.Fencer != 1 || n.Fence.DoneMs != 0 || !slices.Equal(n.Fence.Disks, []string{"v"}) {
		t.Fatalf("node after Force = %v, want down and being fenced by node 1", n)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: s.Nodes[1].Epoch, Fencer: 1, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 1, Epoch: s.Nodes[1].Epoch}}})
	d.refused(assign(s.Groups["sql"].Epoch, 1), "not yet fenced")
	if !slices.ContainsFunc(s.Events, func(e *pb.Event) bool { return e.Kind == "quorum-forced" }) {
		t.Fatal("no event reports that quorum was forced")
	}
}

// TestForceRaisesEpochsAboveLostOnes checks that Force raises all epochs above any that the other nodes may
// have reached, and that the node first stops and reports that.
func TestForceRaisesEpochsAboveLostOnes(t *testing.T) {
	d := newDB(t)
	own := d.s.Nodes[1].Epoch
	const at = 1_800_000_000
	d.Force(1, at*1000)
	for id, n := range d.s.Nodes {
		if n.Epoch < at || n.Fence.GetEpoch() >= at {
			t.Fatalf("node %d = %v, want epoch at least %d and an earlier fence", id, n, at)
		}
	}
	for _, v := range d.s.Volumes {
		if v.Epoch < at || v.ReadyEpoch >= v.Epoch {
			t.Fatalf("volume = %v, want epoch at least %d, not ready", v, at)
		}
	}
	for _, g := range d.s.Groups {
		if g.Epoch < at {
			t.Fatalf("group = %v, want epoch at least %d", g, at)
		}
	}
	l := Local{Node: 1, Keeper: true, KeeperState: "active", KeeperEpoch: own, Lease: true}
	if acts := d.Act(l); len(acts) != 1 || acts[0] != (Release{Epoch: d.s.Nodes[1].Epoch}) {
		t.Fatalf("actions = %v, want Release", acts)
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: d.s.Nodes[1].Epoch, Fencer: 1, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 1, Epoch: d.s.Nodes[1].Epoch}}})
	if n := d.s.Nodes[1]; n.State != pb.NodeState_NODE_STATE_UP || n.Epoch <= at {
		t.Fatalf("node = %v, want up at an epoch above %d", n, at)
	}
}

// TestForceCancelsMigrations checks that Force cancels all migrations.
func TestForceCancelsMigrations(t *testing.T) {
	for to, from := range map[uint64]uint64{1: 2, 2: 1} {
		d := newDB(t)
		g := d.s.Groups["sql"]
		g.Owner, g.Migration = from, &pb.Migration{Id: 1, From: from, To: to, Epoch: g.Epoch}
		d.holdings = HoldingsOf(d.s)
		d.Force(1, 5)
		if g.Migration != nil {
			t.Fatalf("migration from node %d to %d after Force = %v, want nil", from, to, g.Migration)
		}
	}
}

// TestQuorumForcedOnTwoNodesMakesTwoIncarnations checks that independent forces create distinct incarnations,
// both later than all earlier ones.
func TestQuorumForcedOnTwoNodesMakesTwoIncarnations(t *testing.T) {
	before := uint64(0)
	for range 3 {
		one, two := newDB(t), newDB(t)
		one.s.Cluster.Incarnation, two.s.Cluster.Incarnation = before, before
		one.Force(1, 5)
		two.Force(2, 5)
		a, b := one.s.Cluster.Incarnation, two.s.Cluster.Incarnation
		if a == b || a <= before || b <= before {
			t.Fatalf("Force on two nodes in incarnation %d gave %d and %d, want two different, higher incarnations", before, a, b)
		}
		for _, has := range []uint64{a, b} {
			next := newDB(t)
			next.s.Cluster.Incarnation = has
			next.Force(1, 5)
			if next.s.Cluster.Incarnation <= max(a, b) {
				t.Fatalf("Force in incarnation %d gave %d, want more than %d", has, next.s.Cluster.Incarnation, max(a, b))
			}
		}
		before = b
	}
}

func TestForceNeverReusesAnID(t *testing.T) {
	add := func(d *db) uint64 {
		return d.must(&pb.Command{
			Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: "s3", Facts: &pb.NodeFacts{Format: Format}}}},
		}).Number
	}
	lost, forced := add(newDB(t)), newDB(t)
	forced.Force(1, 1000)
	if next := add(forced); next <= lost || forced.State().Nodes[lost] != nil {
		t.Errorf("a node unknown to the forced database has ID %d and a new node gets %d, want a higher ID and the lost one unused", lost, next)
	}
}
