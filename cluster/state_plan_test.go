package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// vmStates put the VM sql, which runs on s2, into a state that lasts unless the cluster acts.
var vmStates = map[string]func(d *db){
	"running":          func(*db) {},
	"with checkpoints": func(d *db) { d.checkpoint("first") },
	"off": func(d *db) {
		d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
		d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	},
	"shutting down": func(d *db) { d.must(desire("sql", pb.Desire_DESIRE_STOPPED)) },
	"saved": func(d *db) {
		d.must(saveOf(0))
		d.must(savedOf(d.s.NextSave, 1, d.s.Nodes[2].Epoch))
		d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	},
	"paused":            pauseOnRequest,
	"paused by a fault": func(d *db) { d.must(status(2, 1, pb.GroupState_GROUP_STATE_PAUSED)) },
	"copying":           beginCopy,
	"copying and paused": func(d *db) {
		beginCopy(d)
		pauseOnRequest(d)
	},
	"attached":         func(d *db) { d.must(claimOf(opAttach, "sql")) },
	"being backed up":  func(d *db) { d.must(askBackup("sql")); beginAttempt(d) },
	"in a checkpoint":  func(d *db) { d.must(createCheckpoint("", false)) },
	"being restarted":  func(d *db) { d.must(control(opRestart)) },
	"moving its files": func(d *db) { d.must(storageStart("Volume2")); players[opStorageMove].begin(d) },
}

func pauseOnRequest(d *db) {
	d.must(control(opPause))
	act, _ := d.controlOf(*running)
	d.must(act.End(""))
}

func beginCopy(d *db) {
	d.checkpoint("first")
	d.must(adoptFill(d))
	players[opFill].begin(d)
}

func forEachVMState(t *testing.T, test func(t *testing.T, state string, d *db)) {
	for state, enter := range vmStates {
		t.Run(state, func(t *testing.T) {
			d := withTarget(t)
			enter(d)
			test(t, state, d)
		})
	}
}

// finishBriefWork does what the owner of sql does within seconds.
func (d *db) finishBriefWork() {
	switch g := d.s.Groups["sql"]; {
	case g.Checkpoints.GetRequest() != nil:
		request := g.Checkpoints.Request.Id
		d.must(layerMade(d.must(beginWork()).Number, request))
		d.endWork("")
	case g.Control.GetOperation() == opRestart:
		g.Control = nil
	}
}

func TestShutdownDoesWhatItsPlanSaysInEveryState(t *testing.T) {
	forEachVMState(t, func(t *testing.T, _ string, d *db) {
		planned := "nothing"
		for _, w := range PlanShutdown(d.s, false, func(string) time.Duration { return time.Minute }).Waves {
			if slices.Contains(w.Saved, "sql") {
				planned = "save"
			} else if slices.Contains(w.Stopped, "sql") {
				planned = "stop"
			}
		}
		g, leader := d.s.Groups["sql"], NewController(Profile{})
		d.must(&pb.Command{Kind: &pb.Command_ShutdownBegin{ShutdownBegin: &pb.ShutdownBegin{}}})
		for second := range 60 {
			for _, cmd := range leader.advanceShutdown(Input{Now: t0.Add(time.Duration(second) * time.Second), State: d.s}) {
				d.must(cmd)
			}
			d.finishBriefWork()
		}
		done := "nothing"
		if g.Saving != nil {
			done = "save"
		} else if g.Desire == pb.Desire_DESIRE_STOPPED && mayHaveProcess(g) {
			done = "stop"
		}
		if done != planned {
			t.Errorf("the plan says %s, and the shutdown does %s", planned, done)
		}
	})
}

func TestDrainDoesWhatItsPlanSaysInEveryState(t *testing.T) {
	for _, force := range []pb.DrainForce{pb.DrainForce_DRAIN_FORCE_STOP, pb.DrainForce_DRAIN_FORCE_SAVE} {
		t.Run(force.String(), func(t *testing.T) {
			forEachVMState(t, func(t *testing.T, state string, d *db) { checkDrain(t, state, d, force) })
		})
	}
}

func checkDrain(t *testing.T, state string, d *db, force pb.DrainForce) {
	g, leader := d.s.Groups["sql"], NewController(Profile{})
	plan := DrainPlan(d.s, 2, t0)[0]
	why := plan.CodedWhy
	if plan.How == LeaveNot {
		why = ExplainHold(d.s, g, force, why)
	}
	desired := g.Desire
	d.must(&pb.Command{Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: 2, Force: force}}})
	for second := range 60 {
		now := t0.Add(time.Duration(second) * time.Second)
		for _, cmd := range leader.drain(Input{Now: now, State: d.s, Holdings: d.Holdings()}) {
			d.must(cmd)
		}
	}
	var asPlanned bool
	switch {
	case plan.How == LeaveLive:
		asPlanned = g.Migration.GetTo() == plan.To && (state == "attached") == strings.Contains(plan.Why, "detached")
	case plan.How == LeaveOff:
		asPlanned = g.Owner == plan.To
	case strings.HasSuffix(why.String(), "will be saved"):
		asPlanned = g.Saving != nil
	case strings.HasSuffix(why.String(), "will be shut down"):
		asPlanned = g.Desire == pb.Desire_DESIRE_STOPPED
	default: // it waits, and says so
		untouched := g.Desire == desired && g.Saving == nil && g.Migration == nil
		asPlanned = untouched && !why.IsZero() && strings.Contains(d.s.Nodes[2].Drain.Waits, why.String())
	}
	if !asPlanned {
		t.Errorf("the plan says %s (%s), but the drain waits for %q, and the VM is %v", plan.How, why, d.s.Nodes[2].Drain.Waits, g)
	}
}

func TestBalancePlansOnlyAcceptedMovesInEveryState(t *testing.T) {
	forEachVMState(t, func(t *testing.T, state string, d *db) {
		d.s.Nodes[1].Classes = []string{"big"}
		d.s.Groups["sql"].Cpus = 1
		d.s.Cluster.Balance = &pb.BalanceSettings{Rules: []*pb.BalanceRule{
			{Name: "busy", Machines: "sql", Measure: pb.BalanceMeasure_BALANCE_MEASURE_PROCESSOR, Percent: 50, Class: "big"},
		}}
		for _, n := range d.s.Nodes {
			n.Facts = &pb.NodeFacts{MemoryMib: 1 << 16, Cpus: 8}
		}
		load := map[uint64]NodeLoad{1: {}, 2: {Machines: map[string]resources.Load{"sql": {CPUMilli: 1000}}}}
		moves := BalancePlan(d.s, load, t0)
		if state == "running" && len(moves) != 1 {
			t.Fatalf("the plan is %v, want one move", moves)
		}
		for _, m := range moves {
			d.must(BalanceCommand(m))
		}
	})
}
