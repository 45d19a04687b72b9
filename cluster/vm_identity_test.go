package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestTwoMachinesNeverRunWithOneIdentity(t *testing.T) {
	w := newTown(t)
	w.State().Cluster.Format = Format
	w.add("a", 1, 64)
	w.add("b", 1, 64)
	claim := func(name, uuid string, macs ...string) *pb.Command {
		k := &pb.GroupIdentify{Name: name, Epoch: 1, Identity: &pb.MachineIdentity{Uuid: uuid, Macs: macs}}
		return &pb.Command{Kind: &pb.Command_GroupIdentify{GroupIdentify: k}}
	}
	a := w.State().Groups["a"]
	w.report(a, pb.GroupState_GROUP_STATE_STARTING)
	w.must(claim("a", "1", "m1", "m2"))
	w.refused(claim("b", "1"), "the UUID 1, with which a runs")
	w.refused(claim("b", "2", "m2"), "the MAC address m2, with which a runs")
	w.refused(claim("gone", "3"), "gone")
	w.must(claim("b", "2", "m3"))
	w.report(a, pb.GroupState_GROUP_STATE_OFFLINE)
	w.must(claim("b", "2", "m2"))
	if a.Identity != nil {
		t.Errorf("identity of a after b claimed its MAC address = %v, want nil, or a would start without a claim", a.Identity)
	}
}

func TestLostFilesAreReportedOnceAndOnlyWhileTheMachineRuns(t *testing.T) {
	w := newTown(t)
	w.State().Cluster.Format = Format
	w.add("a", 1, 64)
	g := w.State().Groups["a"]
	w.report(g, pb.GroupState_GROUP_STATE_ONLINE)
	report := func(lost ...string) (events uint64) {
		before := w.State().NextEvent
		w.must(&pb.Command{Kind: &pb.Command_GroupFiles{GroupFiles: &pb.GroupFiles{Name: "a", Epoch: 1, Lost: lost}}})
		return w.State().NextEvent - before
	}
	if got := []uint64{report("/v/a"), report("/v/a"), report(), report("/v/a")}; !slices.Equal(got, []uint64{1, 0, 1, 1}) ||
		LostFiles(g) == nil {
		t.Errorf("the reports lost, lost, found, lost made %v events and left the lost files %v; want [1 0 1 1] and the file still lost",
			got, LostFiles(g))
	}
	w.report(g, pb.GroupState_GROUP_STATE_OFFLINE)
	if LostFiles(g) != nil || report() != 0 {
		t.Errorf("LostFiles of a stopped VM = %v, want nil and no event that the files were found", LostFiles(g))
	}
}

func TestListsOfNamesFollowTheMachine(t *testing.T) {
	w := newTown(t)
	s := w.State()
	s.Cluster.Format = Format
	for _, name := range []string{"deleted", "old"} {
		w.add(name, 1, 64)
		w.must(desire(name, pb.Desire_DESIRE_STOPPED))
		w.report(s.Groups[name], pb.GroupState_GROUP_STATE_OFFLINE)
	}
	v, n := s.Volumes[s.Groups["old"].Volume], s.Nodes[2]
	v.Held = []string{"deleted", "old"}
	n.Drain = &pb.Drain{Held: slices.Clone(v.Held), Away: slices.Clone(v.Held)}
	w.must(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "deleted"}}})
	w.must(&pb.Command{Kind: &pb.Command_GroupRename{GroupRename: &pb.GroupRename{Name: "old", NewName: "new"}}})
	if got := slices.Concat(v.Held, n.Drain.Held, n.Drain.Away); !slices.Equal(got, []string{"new", "new", "new"}) {
		t.Errorf("the volume and the drain will start or move %v, want only the renamed machine in each list", got)
	}
}
