package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func control(op pb.Operation) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupControl{GroupControl: &pb.GroupControl{Name: "sql", Operation: op}}}
}

// controlOf returns what the owner of sql does about its control, given the state of the process.
func (d *db) controlOf(m LocalMachine) (act ControlMachine, all []Action) {
	all = actionsWhenRunning(d.s, Local{Node: 2, Lease: true, Volumes: map[string]LocalVolume{"Volume1": {State: "direct"}}},
		d.s.Groups["sql"], m, &migrationPlanner{})
	if i := slices.IndexFunc(all, is[ControlMachine]); i >= 0 {
		act = all[i].(ControlMachine)
	}
	return act, all
}

var pausedProcess = LocalMachine{Paused: "paused"}

func withPausedVM(t *testing.T) *db {
	d := withTarget(t)
	d.must(control(opPause))
	act, _ := d.controlOf(*running)
	d.must(act.End(""))
	return d
}

func TestPausedVMStaysPausedUntilItIsResumed(t *testing.T) {
	d := withPausedVM(t)
	if _, all := d.controlOf(pausedProcess); !pausedOnRequest(d.s.Groups["sql"]) || len(all) > 0 || len(OpenTasks(d.s)) > 0 {
		t.Fatalf("status = %v, actions = %v, tasks = %v; want paused, with no action and no task", d.s.Groups["sql"].Status, all, OpenTasks(d.s))
	}
	if act, _ := d.controlOf(*running); act.Operation != opPause {
		t.Errorf("the action for a paused VM that runs = %v, want another pause", act)
	}
	d.refused(control(opReset), "vm resume sql")
	d.must(control(opResume))
	act, _ := d.controlOf(pausedProcess)
	d.must(act.End(""))
	if g := d.s.Groups["sql"]; act.Operation != opResume || !isOnline(g) || g.Control != nil {
		t.Errorf("after the action %v, the VM is %v, want it resumed", act, g)
	}
	d.refused(act.End(""), "has ended")
}

func TestPausedVMIsResumedBeforeWhatNeedsItsGuest(t *testing.T) {
	for name, c := range map[string]struct {
		command *pb.Command
		then    func(Action) bool
	}{
		"stop":  {desire("sql", pb.Desire_DESIRE_STOPPED), is[StopMachine]},
		"save":  {saveOf(0), is[SaveMachine]},
		"start": {desire("sql", pb.Desire_DESIRE_STARTED), nil},
	} {
		t.Run(name, func(t *testing.T) {
			d := withPausedVM(t)
			d.must(c.command)
			act, all := d.controlOf(pausedProcess)
			if act.Operation != opResume || len(all) != 1 {
				t.Fatalf("actions = %v, want only a resume", all)
			}
			d.must(act.End(""))
			if _, all = d.controlOf(*running); c.then != nil && !slices.ContainsFunc(all, c.then) {
				t.Errorf("actions after the resume = %v, want the %s", all, name)
			}
		})
	}
}

func TestQuickMigrationDoesNotResumeAPausedVM(t *testing.T) {
	d := withPausedVM(t)
	d.refused(saveOf(1), "vm resume sql")
	if g := d.s.Groups["sql"]; !pausedOnRequest(g) || !g.Control.GetPaused() {
		t.Errorf("the VM after the refusal = %v, want it paused", g)
	}
	d.s.Cluster.Format = pausedStaysFormat - 1
	d.must(saveOf(1))
}

func TestPowerOfAPausedVMIsCutWithoutResumingIt(t *testing.T) {
	d := withPausedVM(t)
	hard := desire("sql", pb.Desire_DESIRE_STOPPED)
	hard.GetGroupDesire().Hard = true
	d.must(hard)
	if _, all := d.controlOf(pausedProcess); !slices.Contains(all, Action(StopMachine{Group: "sql", Hard: true})) {
		t.Errorf("actions = %v, want a power-off", all)
	}
}

func TestControlNamesTheChangeThatItWaitsFor(t *testing.T) {
	d, _ := during(t, opDiskChange, true)
	d.must(control(opRestart))
	if why := TaskWaits(d.s, d.taskOf(opRestart)).String(); !strings.Contains(why, "change of the disks") {
		t.Errorf("the restart waits because %q, want the change of the disks", why)
	}
}

func TestPauseEndsWithItsProcess(t *testing.T) {
	d := withPausedVM(t)
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_FAILED))
	if ctl := d.s.Groups["sql"].Control; ctl != nil {
		t.Errorf("control = %v after the process has ended, want none", ctl)
	}
}

func TestPauseOfAHungQEMUFailsAndIsUndone(t *testing.T) {
	d := withTarget(t)
	id := d.must(control(opPause)).Number
	_, all := d.controlOf(LocalMachine{Running: true, Hung: true})
	d.must(all[0].(Report).Command)
	act, _ := d.controlOf(pausedProcess)
	if task := ControlTask(d.s, "sql", opPause, id); task.Outcome != taskFailed || act.Operation != opResume {
		t.Errorf("task = %v, next action = %v; want a failure, and a resume in case QEMU has executed the pause late", task, act)
	}
}

func TestRestartStartsAgainHoweverTheGuestEnds(t *testing.T) {
	late := status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE)
	late.GetGroupReport().Status.Ending = pb.Ending_ENDING_LATE
	for name, end := range map[string]*pb.Command{"power cut": late, "guest that stays off": GuestShutDown("sql", 2, 1, true)} {
		t.Run(name, func(t *testing.T) {
			d := withTarget(t)
			ask := control(opRestart)
			ask.AskedBy = "alice"
			id := d.must(ask).Number
			d.must(end)
			task := ControlTask(d.s, "sql", opRestart, id)
			if task.Outcome != taskDone || PowerWasCut(task) != (end == late) {
				t.Errorf("the restart's task = %v, want it done, and the power cut: %v", task, end == late)
			}
			if acts := d.ownerActs(false); !slices.ContainsFunc(acts, is[StartMachine]) || d.taskOf(opStart).By != "alice" {
				t.Errorf("actions = %v with the task %v, want a start by alice at once", acts, d.taskOf(opStart))
			}
		})
	}
}
