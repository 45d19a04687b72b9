package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

func noteDrill(k *pb.DrillNote) *pb.Command {
	return &pb.Command{Kind: &pb.Command_DrillNote{DrillNote: k}}
}

// withDrill returns the task of a drill that node 2 claims.
func withDrill(t *testing.T) (*db, uint64) {
	d := newDB(t)
	d.must(&pb.Command{Kind: &pb.Command_TaskBegin{TaskBegin: &pb.TaskBegin{Operation: opDrill, Node: 2, NodeEpoch: 1, Token: 7}}})
	return d, d.taskOf(opDrill).Id
}

func TestDrillIsRefusedUnlessTheLossIsHarmless(t *testing.T) {
	for want, spoil := range map[string]func(*pb.State){
		"s2":           func(s *pb.State) { s.Nodes[2].Unmonitored = true },
		"volume":       func(s *pb.State) { s.Volumes["Volume1"].Status[2].State = "redirected" },
		"switched off": func(s *pb.State) { s.Nodes[1].Power = &pb.PowerSwitch{StayOff: true} },
		"sql cannot": func(s *pb.State) {
			g := s.Groups["sql"]
			g.Owner, g.Status.Node, g.Policy = 1, 1, &pb.GroupPolicy{Possible: []uint64{1}}
		},
	} {
		d, task := withDrill(t)
		spoil(d.State())
		d.refused(noteDrill(&pb.DrillNote{Task: task, BeginOn: 1}), want)
		if draining(d.State().Nodes[1]) {
			t.Errorf("a drill that was refused for %q has drained its node", want)
		}
	}
}

func TestEndOfItsClaimEndsADrill(t *testing.T) {
	d, task := withDrill(t)
	d.must(noteDrill(&pb.DrillNote{Task: task, BeginOn: 1}))
	if s := d.State(); !draining(s.Nodes[1]) || FaultObstacle(s, 1).IsZero() {
		t.Fatalf("want a node that drains and may get no fault yet, got %v", s.Nodes[1])
	}
	d.must(noteDrill(&pb.DrillNote{Task: task, Lines: []*pb.DrillLine{{Result: DrillFailed}}}))
	d.endClaimOf(opDrill)
	if s := d.State(); isSetAside(s.Nodes[1]) || LastDrill(s).Result != DrillFailed {
		t.Errorf("the node is %v after the drill %v, want it in service after a failed one", s.Nodes[1], LastDrill(s))
	}
	d.refusedAs(noteDrill(&pb.DrillNote{Task: task}), catalog.DrillIsOver.With())
}

func TestNoFaultBesideARealVM(t *testing.T) {
	d := newDB(t)
	s := d.State()
	s.Nodes[1].InDrill = true
	if why := FaultObstacle(s, 1); !why.IsZero() {
		t.Fatalf("an empty node may get no fault: %s", why)
	}
	s.Groups["sql"].Migration = &pb.Migration{From: 2, To: 1}
	if FaultObstacle(s, 1).IsZero() {
		t.Error("a node to which a VM migrates may get a fault")
	}
	s.Groups["sql"].Migration, s.Groups["sql"].Owner = nil, 1
	if FaultObstacle(s, 1).IsZero() {
		t.Error("a node with a VM may get a fault")
	}
}
