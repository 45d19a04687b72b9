package cluster

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	pb "quorate/cluster/clusterpb"
)

func createCheckpoint(name string, memory bool) *pb.Command {
	return &pb.Command{Kind: &pb.Command_CheckpointCreate{CheckpointCreate: &pb.CheckpointCreate{Group: "sql", Name: name, Memory: memory}}}
}

func deleteCheckpoints(ids ...uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_CheckpointDelete{CheckpointDelete: &pb.CheckpointDelete{Group: "sql", Ids: ids}}}
}

func revertTo(id uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_CheckpointRevert{CheckpointRevert: &pb.CheckpointRevert{Group: "sql", Id: id}}}
}

func beginWork() *pb.Command {
	return &pb.Command{Kind: &pb.Command_CheckpointsBegin{CheckpointsBegin: &pb.CheckpointsBegin{Group: "sql", Epoch: 1}}}
}

func workStep(work uint64, step *pb.CheckpointsStep) *pb.Command {
	step.Group, step.Work = "sql", work
	return &pb.Command{Kind: &pb.Command_CheckpointsStep{CheckpointsStep: step}}
}

func layerMade(work, request uint64) *pb.Command {
	made := &pb.LayerMade{Request: request, Disks: []*pb.CheckpointDisk{{Path: "disk0.raw", Format: "raw", Size: 10 << 30}}}
	return workStep(work, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_LayerMade{LayerMade: made}})
}

func (d *db) checkpoints() *pb.Checkpoints { return d.State().Groups["sql"].Checkpoints }

func (d *db) endWork(fault string) {
	cp := d.checkpoints()
	d.must(&pb.Command{
		AtMs: 1000, Kind: &pb.Command_CheckpointsEnd{
			CheckpointsEnd: &pb.CheckpointsEnd{Group: "sql", Epoch: 1, Work: cp.Work, Settled: cp.Revision, Fault: fault},
		},
	})
}

// checkpoint creates a checkpoint as the VM's owner would.
func (d *db) checkpoint(name string) uint64 {
	id := d.must(createCheckpoint(name, false)).Number
	work := d.must(beginWork()).Number
	d.must(layerMade(work, id))
	d.must(workStep(work, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_Taken{Taken: &pb.CheckpointTaken{Id: id}}}))
	d.endWork("")
	return id
}

func (d *db) revert(id uint64) {
	request := d.must(revertTo(id)).Number
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	d.must(layerMade(d.must(beginWork()).Number, request))
	d.endWork("")
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_STARTING))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_ONLINE))
}

// TestCheckpointsStayATree checks that after any sequence of requests each checkpoint keeps its layers, apart
// from merges, and that no unused layer is left.
func TestCheckpointsStayATree(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		d := newDB(t)
		// A layer contains the numbers of the steps that have written to it.
		layers, at := map[uint64][]int{}, map[uint64][]int{}
		view := func(chain []uint64) (out []int) {
			for _, layer := range chain {
				out = append(out, layers[layer]...)
			}
			return out
		}
		for step, do := range rapid.SliceOfN(rapid.IntRange(0, 299), 1, MaxCheckpoints).Draw(r, "steps") {
			layers[d.checkpoints().GetTop()] = append(layers[d.checkpoints().GetTop()], step)
			want, have := view(PresentLayers(d.checkpoints())), UsableCheckpoints(d.checkpoints())
			switch {
			case do%3 == 0 || len(have) == 0:
				at[d.checkpoint("")] = want
			case do%3 == 1:
				d.revert(have[do/3%len(have)].Id)
				want = at[have[do/3%len(have)].Id]
			default:
				d.must(deleteCheckpoints(have[do/3%len(have)].Id))
			}
			for m, is := NextMerge(d.checkpoints()); is; m, is = NextMerge(d.checkpoints()) {
				upper, lower := m.Layers[len(m.Layers)-1], m.Layers[len(m.Layers)-2]
				layers[lower], layers[upper] = slices.Concat(layers[lower], layers[upper]), nil
				d.must(workStep(d.must(beginWork()).Number, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_Merged{Merged: m.Checkpoint}}))
				d.endWork("")
			}
			cp := d.checkpoints()
			if !isTree(cp) || !slices.Equal(view(PresentLayers(cp)), want) {
				r.Fatalf("the present state has %v, want %v: %v", view(PresentLayers(cp)), want, cp)
			}
			for _, c := range cp.List {
				if c.Deleted && len(layersAbove(cp, c.Id)) < 2 || !c.Deleted && !slices.Equal(view(LayersOf(cp, c.Id)), at[c.Id]) {
					r.Fatalf("checkpoint %d has %v, and had %v: %v", c.Id, view(LayersOf(cp, c.Id)), at[c.Id], cp)
				}
			}
		}
	})
}

func TestRequestsForCheckpointsAreChecked(t *testing.T) {
	d := newDB(t)
	id := d.checkpoint("Перед обновлением")
	d.refused(createCheckpoint("перед ОБНОВЛЕНИЕМ", false), "already exists")
	d.refused(createCheckpoint("a/b", false), "cannot be the name")
	d.refused(revertTo(id+7), "checkpoint list sql")
	d.refused(deleteCheckpoints(id, id+7), "checkpoint list sql")
	d.must(createCheckpoint("", true))
	d.refused(createCheckpoint("", false), "the checkpoint of sql named")
	d.refused(&pb.Command{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: "sql", To: 1}}},
		"the checkpoint of sql named")
	d.refused(&pb.Command{Kind: &pb.Command_GroupSave{GroupSave: &pb.GroupSave{Name: "sql"}}}, "the checkpoint of sql named")

	d = newDB(t)
	for range MaxCheckpoints {
		id = d.checkpoint("")
	}
	d.refused(createCheckpoint("", false), "which is the limit")
	d.must(revertTo(id))
	d.refused(desire("sql", pb.Desire_DESIRE_STARTED), "the revert of sql")

	d = newDB(t)
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.refused(createCheckpoint("", false), "the stop of sql is in progress")
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	d.refused(createCheckpoint("", true), "leave out --memory")
}

// TestWorkOnCheckpointsExcludesTheRest checks that late steps are refused, incomplete checkpoints are
// deleted, and the VM neither starts nor changes owner during a checkpoint operation.
func TestWorkOnCheckpointsExcludesTheRest(t *testing.T) {
	d := newDB(t)
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	id := d.must(createCheckpoint("", false)).Number
	work := d.must(beginWork()).Number
	d.must(layerMade(work, id))
	d.refused(&pb.Command{Kind: &pb.Command_GroupMove{GroupMove: &pb.GroupMove{Name: "sql", To: 1}}}, "the checkpoint of sql named")
	d.refused(&pb.Command{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: "sql"}}}, "the checkpoint of sql named")
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	d.refused(status(2, 1, pb.GroupState_GROUP_STATE_STARTING), "the checkpoint of sql named")
	d.must(beginWork())
	d.refused(workStep(work, &pb.CheckpointsStep{Step: &pb.CheckpointsStep_Taken{Taken: &pb.CheckpointTaken{Id: id}}}), "has ended")
	if cp := d.checkpoints(); !cp.List[0].Deleted || cp.Failed != id || cp.Top != id {
		t.Errorf("checkpoints after the interruption = %v, want checkpoint %d deleted, failed and on top", cp, id)
	}
}

func TestNextOwnerTidiesUpAfterAbandonedWork(t *testing.T) {
	for format, want := range map[uint32]bool{abandonedWorkFormat - 1: false, abandonedWorkFormat: true} {
		d := newDB(t)
		d.State().Cluster.Format = format
		d.must(createCheckpoint("", false))
		d.must(beginWork())
		d.must(down(2, 1))
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
		d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
		d.must(assign(1, 1))
		if due := CheckpointsUnsettled(d.State().Groups["sql"]); due != want {
			t.Errorf("in format %d, a work is due after the failover: %v, want %v", format, due, want)
		}
	}
}

func TestFailedMergeWaitsAMinute(t *testing.T) {
	d := newDB(t)
	d.must(deleteCheckpoints(d.checkpoint("")))
	d.must(beginWork())
	d.endWork("the volume is full")
	for wall, want := range map[int64]bool{1000: false, 60_000: false, 61_000: true, 0: true} {
		if checkpointsDue(d.State(), Local{WallMS: wall}, d.State().Groups["sql"]) != want {
			t.Errorf("at %d ms the merge is due: want %v", wall, want)
		}
	}
}

func TestOldAndLargeCheckpointsAreWarnedOfOnce(t *testing.T) {
	d := newDB(t)
	d.checkpoint("old")
	made := d.checkpoints().List[0].AtMs
	for _, c := range []struct {
		used, age int64
		want      string
	}{
		{5 << 30, CheckpointAge.Milliseconds(), ""},
		{5<<30 + 1, 0, "checkpoints-large"},
		{6 << 30, 0, ""},
		{0, CheckpointAge.Milliseconds() + 1, "checkpoint-old"},
		{0, 2 * CheckpointAge.Milliseconds(), ""},
		{6 << 30, 0, "checkpoints-large"},
	} {
		seen := len(d.State().Events)
		for _, cmd := range CheckpointWarnings(d.State().Groups["sql"], c.used, made+c.age) {
			d.must(cmd)
		}
		var kinds []string
		for _, e := range d.State().Events[seen:] {
			kinds = append(kinds, e.Kind)
		}
		if strings.Join(kinds, " ") != c.want {
			t.Errorf("%+v: events = %v, want %q", c, kinds, c.want)
		}
	}
}

// TestOnlyANewerTreeIsAdopted checks that an older or damaged checkpoint index is ignored.
func TestOnlyANewerTreeIsAdopted(t *testing.T) {
	adopt := func(cp *pb.Checkpoints) *pb.Command {
		return &pb.Command{Kind: &pb.Command_CheckpointsAdopt{CheckpointsAdopt: &pb.CheckpointsAdopt{Group: "sql", Checkpoints: cp}}}
	}
	other := newDB(t)
	other.checkpoint("a")
	other.checkpoint("b")
	d := newDB(t)
	for _, list := range [][]*pb.Checkpoint{
		{{Id: 1, Parent: 1}}, {{Id: 1}, {Id: 2, Parent: 1}}, {{Id: 1}, {Id: 2, Parent: 3, Layer: 1}}, nil,
	} {
		d.refused(adopt(&pb.Checkpoints{List: list, Current: 1, Top: 5, Next: 9, Revision: 9, Disks: other.checkpoints().Disks}), "damaged")
	}
	d.must(adopt(other.checkpoints()))
	d.must(adopt(&pb.Checkpoints{Revision: 1}))
	if cp := d.checkpoints(); len(UsableCheckpoints(cp)) != 2 || !CheckpointsUnsettled(d.State().Groups["sql"]) {
		t.Errorf("checkpoints after an older index was offered = %v, want 2 usable checkpoints, still unsettled", cp)
	}
}
