package cluster

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

// movers returns a cluster of three nodes with the VMs m0 to m7 on node 2. Migrations are queued for the
// first four to node 1, and for the others to node 3.
func movers(t *testing.T, set *pb.MigrationSettings) *db {
	d := newDB(t)
	d.s.Nodes[3] = &pb.Node{Id: 3, Name: "s3", Epoch: 1, State: pb.NodeState_NODE_STATE_UP}
	d.s.Volumes["Volume1"].Status = map[uint64]*pb.VolumeStatus{}
	for id := range uint64(3) {
		d.s.Volumes["Volume1"].Status[id+1] = &pb.VolumeStatus{State: "direct", NodeEpoch: 1}
	}
	if set != nil {
		d.must(&pb.Command{Kind: &pb.Command_MigrationSet{MigrationSet: &pb.MigrationSet{Settings: set}}})
	}
	for i := range 8 {
		name := fmt.Sprintf("m%d", i)
		d.s.Groups[name] = &pb.Group{
			Name: name, Type: "vm", Volume: "Volume1", Desire: pb.Desire_DESIRE_STARTED, Owner: 2, Epoch: 1,
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 2, Epoch: 1},
		}
		to := uint64(1)
		if i >= 4 {
			to = 3
		}
		d.must(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: name, To: to, Priority: uint32(i / 7)}}})
	}
	return d
}

// moves describes node 2's migration actions: begin (with a question mark), run, and prepare (in brackets).
// Some VMs have an operation in progress.
func moves(d *db, inHand ...string) string {
	l := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Machines: map[string]LocalMachine{},
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}}, Moving: map[string]bool{},
	}
	for name := range d.s.Groups {
		l.Machines[name] = LocalMachine{Running: true}
	}
	for _, name := range inHand {
		l.Moving[name] = true
	}
	var out []string
	for _, a := range Act(d.State(), l) {
		switch a := a.(type) {
		case MoveMachine:
			if begun, _ := MigrationTurn(d.State(), a.Group, a.Migration); begun {
				out = append(out, a.Group)
			} else {
				out = append(out, "("+a.Group+")")
			}
		case Report:
			if b := a.Command.GetMigrationBegin(); b != nil {
				out = append(out, b.Group+"?")
			}
		}
	}
	return strings.Join(out, " ")
}

func begin(d *db, name string) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_MigrationBegin{MigrationBegin: &pb.MigrationBegin{Group: name, Id: d.s.Groups[name].Migration.GetId()}},
	}
}

// TestMigrationsWaitForOneAnother checks the concurrency limits, the priority order and the reasons shown in
// the queue.
func TestMigrationsWaitForOneAnother(t *testing.T) {
	d := movers(t, nil)
	if got := moves(d); got != "m0? m7?" { // m7 has priority; it goes to another node
		t.Fatalf("initial migration actions = %q, want \"m0? m7?\"", got)
	}
	d.must(begin(d, "m7"))
	d.must(begin(d, "m0"))
	d.must(begin(d, "m0")) // idempotent
	d.refused(begin(d, "m1"), "s2 already has 2 outgoing migrations, which is the limit")
	if got := moves(d); got != "m0 (m1) m7" {
		t.Fatalf("actions with two migrations in progress = %q, want \"m0 (m1) m7\"", got)
	}
	var said []string
	for _, w := range MigrationQueue(d.State()) {
		said = append(said, fmt.Sprintf("%s:%v", w.Group, w.Waits == ""))
	}
	if got := strings.Join(said, " "); got != "m7:true m0:true m1:false m2:false m3:false m4:false m5:false m6:false" {
		t.Fatalf("queue = %q, want m7 and m0 begun, then m1 to m6", got)
	}
	d.must(&pb.Command{
		Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: "m7", Id: d.s.Groups["m7"].Migration.Id, Reason: "x"}},
	})
	if got := moves(d); got != "m0 m1?" {
		t.Fatalf("actions after one migration ended = %q, want \"m0 m1?\"", got)
	}
	d.refused(&pb.Command{Kind: &pb.Command_MigrationBegin{MigrationBegin: &pb.MigrationBegin{Group: "m7", Id: 8}}}, "has ended")
}

// TestMigrationsDoNotBlockOthers checks that a migration that waits for its target does not block migrations
// to other nodes.
func TestMigrationsDoNotBlockOthers(t *testing.T) {
	d := movers(t, &pb.MigrationSettings{Out: 3, In: 1})
	if got := moves(d); got != "m0? m7?" {
		t.Fatalf("moves = %q, want m0 and m7 to begin", got)
	}
	d.must(begin(d, "m0"))
	d.must(begin(d, "m7"))
	d.refused(begin(d, "m1"), "s1 already has 1 incoming migrations, which is the limit")
	if got := moves(d); got != "m0 (m1) m7" {
		t.Fatalf("moves = %q, want m0 and m7 running and m1 prepared", got)
	}
}

// TestNextTargetIsPrepared checks that one queued migration is prepared, and begins although its VM is busy
// with that.
func TestNextTargetIsPrepared(t *testing.T) {
	d := movers(t, nil)
	d.must(begin(d, "m0"))
	d.must(begin(d, "m7"))
	if got := moves(d, "m0", "m7"); got != "(m1)" {
		t.Fatalf("actions with two migrations copying = %q, want \"(m1)\"", got)
	}
	if got := moves(d, "m0", "m7", "m1"); got != "" {
		t.Fatalf("actions with the next migration prepared = %q, want none", got)
	}
	d.must(&pb.Command{
		Kind: &pb.Command_MigrationEnd{MigrationEnd: &pb.MigrationEnd{Group: "m7", Id: d.s.Groups["m7"].Migration.Id, Reason: "x"}},
	})
	if got := moves(d, "m0", "m1"); got != "m1?" {
		t.Fatalf("actions after one migration ended = %q, want \"m1?\"", got)
	}
	d.must(begin(d, "m1"))
	d.must(&pb.Command{Kind: &pb.Command_MigrationCancel{MigrationCancel: &pb.MigrationCancel{Group: "m2"}}})
	if begun, there := MigrationTurn(d.State(), "m2", d.s.Groups["m2"].Migration.Id); begun || !there {
		t.Errorf("MigrationTurn after a cancellation in the queue = begun %v, exists %v; want false, true", begun, there)
	}
	if begun, there := MigrationTurn(d.State(), "m7", 8); begun || there {
		t.Errorf("MigrationTurn after the end = begun %v, exists %v; want false, false", begun, there)
	}
}

func TestMigrationSettingsAreChecked(t *testing.T) {
	d := movers(t, nil)
	for want, set := range map[string]*pb.MigrationSettings{
		"at most 16":                {Out: 17},
		"too many":                  {Options: &pb.MigrationOptions{Streams: proto.Uint32(99)}},
		"not a compression setting": {Options: &pb.MigrationOptions{Compression: new("some")}},
		"not an action":             {Options: &pb.MigrationOptions{Remedies: new("shoot")}},
		"less than the":             {Options: &pb.MigrationOptions{Bandwidth: proto.Uint64(2), MaxBandwidth: proto.Uint64(1)}},
		"can be at most":            {Options: &pb.MigrationOptions{Bandwidth: proto.Uint64(1 << 50)}},
	} {
		d.refused(&pb.Command{Kind: &pb.Command_MigrationSet{MigrationSet: &pb.MigrationSet{Settings: set}}}, want)
	}
	d.refused(&pb.Command{
		Kind: &pb.Command_MigrationStart{
			MigrationStart: &pb.MigrationStart{Group: "m0", To: 3, Options: &pb.MigrationOptions{Streams: proto.Uint32(99)}},
		},
	}, "is in progress")
	d.must(&pb.Command{Kind: &pb.Command_MigrationSet{}}) // back to the defaults
	if MovesOut(d.State()) != 2 || MovesIn(d.State()) != 2 {
		t.Error("the default settings were not restored")
	}
}

// TestNetworksForMigrationHaveAnOrder checks that no two networks can have the same migration order.
func TestNetworksForMigrationHaveAnOrder(t *testing.T) {
	d := newDB(t)
	d.s.Networks = map[string]*pb.Network{"10.0.0.0/24": {Subnet: "10.0.0.0/24", Name: "A"}, "10.0.1.0/24": {Subnet: "10.0.1.0/24", Name: "B"}}
	set := func(name string, order uint32) *pb.Command {
		return &pb.Command{
			Kind: &pb.Command_NetworkSet{NetworkSet: &pb.NetworkSet{Network: name, MigrationOrder: &pb.MigrationOrder{Order: order}}},
		}
	}
	d.must(set("A", 1))
	d.refused(set("B", 1), "A already has migration order 1")
	d.must(set("B", 2))
	d.must(set("A", 0))
	d.must(set("B", 1))
	none := func(order *pb.MigrationOrder) *pb.Command {
		return &pb.Command{
			Kind: &pb.Command_NetworkSet{NetworkSet: &pb.NetworkSet{Network: "B", Role: pb.NetworkRole_NETWORK_ROLE_NONE, MigrationOrder: order}},
		}
	}
	d.refused(none(nil), "does not use B")
	d.refused(none(&pb.MigrationOrder{Order: 3}), "does not use B")
	if d.s.Networks["10.0.0.0/24"].MigrationOrder != 0 || d.s.Networks["10.0.1.0/24"].MigrationOrder != 1 {
		t.Errorf("networks = %v, want migration orders 0 and 1", d.s.Networks)
	}
}
