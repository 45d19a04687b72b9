package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// stillCopied is the reason why something waits for a fill.
const stillCopied = "its disks are still being copied"

// adoptFill returns the command with which the database learns that the disks of sql are incomplete. The tests of pairs of operations
// revert to, and delete, the checkpoints that sql already has, so those are kept.
func adoptFill(d *db) *pb.Command {
	cp := StoredCheckpoints(d.s.Groups["sql"].Checkpoints)
	cp.Revision++
	cp.Fill = &pb.Fill{Id: 1, Source: &pb.FillSource{Target: "nas", Directory: "sql", Point: "p1"}}
	return &pb.Command{Kind: &pb.Command_CheckpointsAdopt{CheckpointsAdopt: &pb.CheckpointsAdopt{Group: "sql", Checkpoints: cp}}}
}

func withFill(t *testing.T) *db {
	d := withTarget(t)
	d.s.Groups["sql"].Checkpoints = &pb.Checkpoints{
		List: []*pb.Checkpoint{{Id: 1, Complete: true, Deleted: true}}, Current: 1, Top: 1, Next: 1,
		Disks: []*pb.CheckpointDisk{{Path: "disk0.raw", Format: "raw", Size: 100}},
	}
	d.must(adoptFill(d))
	d.must(beginWork())
	d.endWork("")
	return d
}

func reportFill(epoch uint64, p *pb.FillProgress) *pb.Command {
	return &pb.Command{Kind: &pb.Command_FillReport{FillReport: &pb.FillReport{Group: "sql", Epoch: epoch, Fill: 1, Progress: p}}}
}

func (d *db) endFill() *pb.Command {
	step := &pb.CheckpointsStep{Group: "sql", Work: d.s.Groups["sql"].Checkpoints.Work, Step: &pb.CheckpointsStep_Filled{Filled: 1}}
	return &pb.Command{Kind: &pb.Command_CheckpointsStep{CheckpointsStep: step}}
}

func TestMergeWaitsForTheCopyOfTheDisks(t *testing.T) {
	d := withFill(t)
	if acts := d.ownerActs(true); !slices.ContainsFunc(acts, is[FillDisks]) || slices.ContainsFunc(acts, is[TendCheckpoints]) {
		t.Fatalf("the owner's actions = %v, want the copy and no merge", acts)
	}
	starting := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Moving: map[string]bool{"sql": true},
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}},
	}
	if acts := Act(d.s, starting); !slices.ContainsFunc(acts, is[FillDisks]) {
		t.Fatalf("the actions during a start = %v, want the disks served", acts)
	}
	d.must(reportFill(1, &pb.FillProgress{Position: 50, Done: 5, Total: 10}))
	d.must(reportFill(1, &pb.FillProgress{Position: 20, Done: 2, Total: 10}))
	if percent := TaskPercent(d.taskOf(opFill)); percent != 50 {
		t.Errorf("the task is at %d %% after a late report, want 50", percent)
	}
	if res := d.do(reportFill(2, &pb.FillProgress{Position: 100, Complete: true})); res.Code != pb.Code_CODE_STALE {
		t.Errorf("a report of another owner = %v, want it stale", res)
	}
	d.must(beginWork())
	if res := d.do(d.endFill()); res.Code == pb.Code_CODE_OK {
		t.Fatal("the fill has ended before the disks were complete")
	}
	d.endWork("")

	d.must(reportFill(1, &pb.FillProgress{Position: 100, Done: 10, Total: 10, Complete: true}))
	if acts := d.ownerActs(true); !slices.ContainsFunc(acts, is[FillDisks]) || !slices.ContainsFunc(acts, is[TendCheckpoints]) {
		t.Fatalf("the owner's actions = %v, want the disks served until the work has switched the VM", acts)
	}
	d.must(beginWork())
	d.must(d.endFill())
	d.endWork("")
	d.taskOf(opMerge)
	if slices.ContainsFunc(d.ownerActs(true), is[FillDisks]) {
		t.Error("the owner still serves the disks")
	}
}

func TestVMStaysPausedWhileItsRestorePointIsAway(t *testing.T) {
	d := withFill(t)
	acts := func() []Action {
		l := Local{
			Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Machines: map[string]LocalMachine{"sql": {Paused: "io-error"}},
			Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}},
		}
		return Act(d.s, l)
	}
	saysWhy := func(a Action) bool {
		r, _ := a.(Report)
		return strings.Contains(r.Command.GetGroupReport().GetStatus().GetDetail(), "the share is gone")
	}
	d.must(reportFill(1, &pb.FillProgress{Fault: "the share is gone"}))
	if got := acts(); !slices.ContainsFunc(got, saysWhy) || slices.ContainsFunc(got, is[ResumeMachine]) {
		t.Errorf("actions = %v, want the reason and no resume", got)
	}
	d.must(reportFill(1, &pb.FillProgress{Position: 1}))
	if got := acts(); !slices.ContainsFunc(got, is[ResumeMachine]) {
		t.Errorf("actions = %v, want a resume", got)
	}
}

func TestDrainAndBalancingWaitForTheCopyOfTheDisks(t *testing.T) {
	d := withFill(t)
	g := d.s.Groups["sql"]
	if plan := drainPlan(d.s, HoldingsOf(d.s), 2, []*pb.Group{g}, 0); plan[0].How != LeaveWaits || plan[0].Why != stillCopied {
		t.Errorf("the plan of a drain = %+v, want it to wait for the copy", plan[0])
	}
	if runsIdle(d.s, g) {
		t.Error("the VM counts as idle, so the leader would propose migrations that are refused")
	}
}

func TestTargetStaysWhileAVMNeedsIt(t *testing.T) {
	d := withFill(t)
	d.refused(&pb.Command{Kind: &pb.Command_BackupTargetRemove{BackupTargetRemove: &pb.BackupTargetRemove{Name: "nas"}}}, "disks of sql")
	if other := FillingFrom(d.s, &pb.FillSource{Target: "nas", Directory: "sql", Point: "p2"}); other != "" {
		t.Errorf("%s holds a restore point that it does not need", other)
	}
}

func TestShutdownPlanStopsAVMWhoseDisksAreCopied(t *testing.T) {
	d := withFill(t)
	const timeout = 10 * time.Second
	plan := PlanShutdown(d.s, false, func(string) time.Duration { return timeout })
	if w := plan.Waves; len(w) != 1 || len(w[0].Saved) > 0 || len(w[0].Stopped) != 1 || plan.Estimate < savePatience+timeout {
		t.Errorf("the plan is %+v, want the VM stopped after the wait for its save", plan)
	}
}
