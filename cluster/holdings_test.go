package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

// TestHoldingsFollowMigrations checks that a migrating VM is indexed under its source until the switch, and
// that stopped or removed VMs need no capacity.
func TestHoldingsFollowMigrations(t *testing.T) {
	d := newDB(t)
	has := func(node uint64, wanted int, groups ...string) {
		t.Helper()
		if err := d.Holdings().Check(d.State()); err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, g := range d.Holdings().of(node).groups {
			names = append(names, g.Name)
		}
		if got := d.Holdings().of(node).wanted; !slices.Equal(names, groups) || got != wanted {
			t.Fatalf("holdings of node %d = %v, of which %d should run; want %v and %d", node, names, got, groups, wanted)
		}
	}
	has(2, 1, "sql")
	d.must(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}})
	has(2, 1, "sql")
	has(1, 0)
	m := d.State().Groups["sql"].Migration
	d.must(&pb.Command{Kind: &pb.Command_MigrationBegin{MigrationBegin: &pb.MigrationBegin{Group: "sql", Id: m.Id}}})
	d.must(&pb.Command{Kind: &pb.Command_MigrationSwitch{MigrationSwitch: &pb.MigrationSwitch{Group: "sql", Id: m.Id, Epoch: m.Epoch}}})
	has(2, 0)
	has(1, 1, "sql")
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	has(1, 0, "sql")
	d.must(status(1, d.State().Groups["sql"].Epoch, pb.GroupState_GROUP_STATE_OFFLINE))
	d.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}})
	has(1, 0)
}

// large returns a healthy cluster with many nodes and groups.
func large(tb testing.TB, nodes, groups int) *Database {
	tb.Helper()
	d := Found(&pb.Cluster{Id: "c1", Name: "cl"}, &pb.Node{Id: 1, Name: "s1"})
	id := uint64(0)
	do := func(c *pb.Command) {
		id++
		c.Id = id
		if res, err := d.Apply(c, 1); err != nil || res.Code != pb.Code_CODE_OK {
			tb.Fatalf("Apply = %v, %v, want success", res, err)
		}
	}
	for i := 2; i <= nodes; i++ {
		do(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: fmt.Sprintf("s%d", i)}}}})
		do(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: uint64(i)}}})
	}
	do(&pb.Command{Kind: &pb.Command_DiskAdd{DiskAdd: &pb.DiskAdd{Disk: &pb.Disk{Id: "v", Size: 1 << 40}}}})
	do(&pb.Command{Kind: &pb.Command_CsvEnable{CsvEnable: &pb.CsvEnable{Enabled: true}}})
	do(&pb.Command{Kind: &pb.Command_VolumeAdd{VolumeAdd: &pb.VolumeAdd{Disk: "v", Coordinator: 1}}})
	for i := range nodes {
		do(&pb.Command{
			Kind: &pb.Command_VolumeReport{
				VolumeReport: &pb.VolumeReport{
					Name: "Volume1", Node: uint64(i + 1), NodeEpoch: 1, ServingEpoch: 1, Status: &pb.VolumeStatus{State: "direct"},
				},
			},
		})
	}
	for i := range groups {
		name, owner := fmt.Sprintf("vm%d", i), uint64(i%nodes+1)
		do(&pb.Command{
			Kind: &pb.Command_GroupAdd{GroupAdd: &pb.GroupAdd{Group: &pb.Group{Name: name, Type: "vm", Volume: "Volume1", Owner: owner}}},
		})
		do(desire(name, pb.Desire_DESIRE_STARTED))
		do(&pb.Command{
			Kind: &pb.Command_GroupReport{
				GroupReport: &pb.GroupReport{Name: name, Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: owner, Epoch: 1}},
			},
		})
	}
	return d
}

// TestPlanChangesNothing checks that planning does not modify the groups that it shares with the database.
func TestPlanChangesNothing(t *testing.T) {
	planned := 0
	for seed := range uint64(1000) {
		s := randomCluster(rand.New(rand.NewPCG(seed, 13)))
		for _, g := range s.Groups { // some groups are migrating or being saved
			switch seed % 3 {
			case 0:
				g.Migration = &pb.Migration{Id: 1, From: g.Owner, To: 1}
			case 1:
				g.Saving = &pb.Saving{Id: 1, To: 1}
			}
		}
		before := proto.CloneOf(s)
		got, err := PlanLoss(s, []uint64{1}, time.UnixMilli(1_800_000_000_000))
		if err == nil {
			planned += len(got)
		}
		if !proto.Equal(s, before) {
			t.Fatalf("seed %d: planning changed the state to\n%v from\n%v", seed, s, before)
		}
	}
	if planned < 1000 {
		t.Errorf("only %d losses were planned, want at least 1000", planned)
	}
}

// BenchmarkPlan measures planning for the loss of one of 64 nodes, with 8,000 groups and 400 anti-affinity
// rules of four groups each.
func BenchmarkPlan(b *testing.B) {
	d := large(b, 64, 8000)
	d.State().Cluster.Format = Format
	for i := range 400 {
		a := &pb.Affinity{Name: fmt.Sprintf("apart%d", i), Kind: pb.AffinityKind_AFFINITY_KIND_APART, Hard: true}
		for j := range 4 {
			a.Groups = append(a.Groups, fmt.Sprintf("vm%d", 4*i+j))
		}
		if res, err := d.Apply(&pb.Command{Id: uint64(1_000_000 + i), Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: a}}},
			1); err != nil || res.Code != pb.Code_CODE_OK {
			b.Fatalf("Apply(AffinitySet) = %v, %v, want success", res, err)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		if got, err := PlanLoss(d.State(), []uint64{7}, t0); err != nil || len(got) != 125 {
			b.Fatalf("PlanLoss = %d entries, %v, want 125", len(got), err)
		}
	}
}

// BenchmarkLarge measures one controller step and one agent reconcile pass in a healthy cluster of 64 nodes
// with 4,000 groups.
func BenchmarkLarge(b *testing.B) {
	d := large(b, 64, 4000)
	now := t0.Add(time.Hour)
	b.Run("step", func(b *testing.B) {
		in := input(&db{Database: d}, now, Heard{})
		in.Holdings = d.Holdings()
		for id := range d.State().Nodes {
			in.Heard[id], in.CaughtUp[id] = Heard{Raft: now, Renewed: now, Granted: now}, true
		}
		c := NewController(normal)
		b.ReportAllocs()
		for b.Loop() {
			if got := c.Step(in).Commands; len(got) > 0 {
				b.Fatalf("Step = %v, want no commands", got)
			}
		}
	})
	b.Run("act", func(b *testing.B) {
		l := Local{Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Machines: map[string]LocalMachine{}, Volumes: map[string]LocalVolume{
			"Volume1": {State: "direct", Epoch: 1, Key: Key(KeyTag("c1"), 2, 1)},
		}}
		for _, g := range d.Holdings().of(2).groups {
			l.Machines[g.Name] = LocalMachine{Running: true}
		}
		b.ReportAllocs()
		for b.Loop() {
			if got := d.Act(l); len(got) > 0 {
				b.Fatalf("Act = %v, want no actions", got)
			}
		}
	})
}
