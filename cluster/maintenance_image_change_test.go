package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func startImageUpdate() *pb.Command {
	return &pb.Command{Kind: &pb.Command_UpdateStart{UpdateStart: &pb.UpdateStart{Update: &pb.Update{
		Image: &pb.ImageChange{Target: &pb.NodeImage{Id: "new", Format: Format}}, Nodes: []*pb.UpdateNode{{Node: 1}, {Node: 2}},
		LimitMs: 60_000, PatienceMs: 60_000,
	}}}}
}

// inImageTrial returns a database in which s1 tries an image, after some commands.
func inImageTrial(t *testing.T, before ...*pb.Command) *db {
	d := newDB(t)
	d.State().Quorum.WitnessHost = 2
	for _, n := range d.State().Nodes {
		n.Facts = &pb.NodeFacts{Format: Format + 1, Image: &pb.NodeImage{Id: "old"}}
	}
	for _, c := range before {
		d.must(c)
	}
	d.must(startImageUpdate())
	d.must(&pb.Command{Kind: &pb.Command_UpdateAdvance{UpdateAdvance: &pb.UpdateAdvance{Id: 1, Node: 1}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeDrained{NodeDrained: &pb.NodeDrained{Node: 1, Epoch: 1}}})
	afterDrain := &pb.UpdateAdvance{Id: 1, Node: 1, From: pb.UpdateStep_UPDATE_STEP_DRAIN}
	d.must(&pb.Command{Kind: &pb.Command_UpdateAdvance{UpdateAdvance: afterDrain}})
	d.must(&pb.Command{Kind: &pb.Command_UpdateBegun{UpdateBegun: &pb.UpdateBegun{Id: 1, Node: 1, Run: 1}}})
	return d
}

func fellBack() *pb.Command {
	return &pb.Command{Kind: &pb.Command_UpdateRan{UpdateRan: &pb.UpdateRan{Id: 1, Node: 1, Run: 1, Fault: "it hung"}}}
}

func TestImageTrialOutlivesItsUpdate(t *testing.T) {
	for name, end := range map[string]*pb.UpdateEnd{"cancelled": {}, "stopped": {Id: 1, Node: 1, Step: pb.UpdateStep_UPDATE_STEP_COMMAND}} {
		t.Run(name, func(t *testing.T) {
			d := inImageTrial(t)
			d.must(&pb.Command{Kind: &pb.Command_UpdateEnd{UpdateEnd: end}})
			d.refused(&pb.Command{Kind: &pb.Command_NodeResume{NodeResume: &pb.NodeResume{Node: 1}}}, "s1 is trying an image")
			d.refused(&pb.Command{Kind: &pb.Command_UpdateProved{UpdateProved: &pb.UpdateProved{Id: 1, Node: 1, Run: 1}}}, "")
			d.refused(startImageUpdate(), "s1")
			if res := d.clusterUpgrade(&pb.Command{}, &pb.ClusterUpgrade{Format: Format + 1}); res.Code == pb.Code_CODE_OK {
				t.Fatal("the format was raised during a trial")
			}
			for _, cancel := range []bool{false, true} {
				d.must(&pb.Command{Kind: &pb.Command_NodeLeave{NodeLeave: &pb.NodeLeave{Node: 1, Cancel: cancel}}})
			}
			if n := d.State().Nodes[1]; accepting(n) || isBackFromImageUpdate(d.State(), n) {
				t.Error("s1 gets VMs during its trial")
			}
			d.must(fellBack())
			if !isBackFromImageUpdate(d.State(), d.State().Nodes[1]) {
				t.Error("s1 stays drained after its trial")
			}
		})
	}
}

func TestForcedQuorumKeepsANodeInTrialDrained(t *testing.T) {
	d := inImageTrial(t)
	d.Force(1, 1)
	if !drained(d.State().Nodes[1]) {
		t.Error("s1 is not drained")
	}
}

func TestImageUpdateLeavesAnAdministratorsDrain(t *testing.T) {
	d := inImageTrial(t, &pb.Command{Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: 1}}})
	d.must(fellBack())
	if s := d.State(); s.Cluster.Update.Why != "s1 runs its old image: it hung" || isBackFromImageUpdate(s, s.Nodes[1]) {
		t.Errorf("the update is %v and the drain %v, want it stopped and s1 left drained", s.Cluster.Update, s.Nodes[1].Drain)
	}
}
