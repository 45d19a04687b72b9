package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/estatestate"
)

func sourceAt(address string, add bool) *pb.Command {
	set := &pb.EstateSourceSet{Name: "hv", Add: add, Access: &pb.EstateAccess{Address: address}}
	return &pb.Command{Kind: &pb.Command_EstateSourceSet{EstateSourceSet: set}}
}

func estateBegin() *pb.Command {
	items := []*pb.EstateItem{{Id: "a.vmx", Choice: &pb.EstateChoice{Name: "sql"}}}
	return &pb.Command{AskedBy: "anna", Kind: &pb.Command_EstateBegin{EstateBegin: &pb.EstateImport{Source: "hv", Items: items}}}
}

func (d *db) estateClaim(node uint64) *pb.Command {
	begin := &pb.TaskBegin{Operation: opEstateImport, Node: node, NodeEpoch: d.s.Nodes[node].Epoch}
	return &pb.Command{Kind: &pb.Command_TaskBegin{TaskBegin: begin}}
}

func estateImported(task uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_EstateStep{EstateStep: &pb.EstateStep{Task: task, Imported: true}}}
}

func estateEnd(task uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_EstateEnd{EstateEnd: &pb.EstateEnd{Task: task}}}
}

func sourceRemove() *pb.Command {
	return &pb.Command{Kind: &pb.Command_EstateSourceRemove{EstateSourceRemove: &pb.EstateSourceRemove{Name: "hv"}}}
}

func TestEstateImportHasOneNodeAndOutlivesIt(t *testing.T) {
	d := twoVolumes(t)
	d.refused(estateBegin(), "no source")
	d.must(sourceAt("/old", true))
	d.refused(sourceAt("/other", true), "already")
	d.must(estateBegin())
	d.refused(estateBegin(), "in progress")
	d.refused(sourceRemove(), "in progress")
	first := d.must(d.estateClaim(1)).Number
	d.refused(d.estateClaim(2), "no import")
	d.must(&pb.Command{Kind: &pb.Command_TaskEnd{TaskEnd: &pb.TaskEnd{Id: first, Reason: "clusterd stops", Cancelled: true}}})
	second := d.must(d.estateClaim(2)).Number
	d.refused(estateImported(first), "no import")
	d.refused(estateEnd(first), "no import")
	d.must(estateImported(second))
	d.must(estateEnd(second))
	d.must(sourceAt("/new", false))
	if origin, by := d.s.Groups["sql"].ImportedFrom, estatestate.Task(d.s).By; origin != "/new/a.vmx" || by != "anna" {
		t.Errorf("the VM is from %q, imported by %q; want /new/a.vmx and anna", origin, by)
	}
}

func TestCancelledEstateImportIsNotContinued(t *testing.T) {
	for _, claimed := range []bool{false, true} {
		d := twoVolumes(t)
		d.must(sourceAt("/old", true))
		d.must(estateBegin())
		var task uint64
		if claimed {
			task = d.must(d.estateClaim(1)).Number
		}
		d.must(estateEnd(0))
		if claimed {
			d.refused(estateBegin(), "in progress")
			d.must(estateImported(task))
			d.must(&pb.Command{Kind: &pb.Command_TaskEnd{TaskEnd: &pb.TaskEnd{Id: task, Reason: "cancelled"}}})
		}
		d.refused(d.estateClaim(2), "no import")
		d.s.Groups["sql"].Checkpoints = &pb.Checkpoints{Fill: &pb.Fill{Source: &pb.FillSource{Import: &pb.ImportSource{EstateSource: "hv"}}}}
		d.refused(sourceRemove(), "still being copied")
		d.s.Groups["sql"].Checkpoints = nil
		d.must(sourceRemove())
	}
}
