package ups

import (
	"slices"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

const nas = "ups@nas:3493"

// withLargeVM returns a cluster with default settings, whose VM takes 1,000 s to save.
func withLargeVM() *pb.State {
	return &pb.State{
		Cluster: &pb.Cluster{}, Ups: &pb.Ups{Address: nas}, Nodes: map[uint64]*pb.Node{1: {Id: 1, State: pb.NodeState_NODE_STATE_UP}},
		Groups: map[string]*pb.Group{"sql": {
			Name: "sql", Type: cluster.TypeVM, Owner: 1, MemoryMib: 100_000, Desire: pb.Desire_DESIRE_STARTED,
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE},
		}},
	}
}

func TestShutdownBeginsWhileTheBatteryOutlastsIt(t *testing.T) {
	for name, c := range map[string]struct {
		runtime, beginsAfter int64 // in seconds
		stops                bool
	}{
		"a large battery":           {runtime: 3000, beginsAfter: 1000},
		"little time to spare":      {runtime: 1500, beginsAfter: 30},
		"no time to spare":          {runtime: 1030, beginsAfter: 0},
		"too short to save":         {runtime: 900, beginsAfter: 601, stops: true},
		"too short to wait as well": {runtime: 134, beginsAfter: 0, stops: true},
	} {
		s, second := withLargeVM(), int64(-1)
		var w Watch
		var begin *pb.ShutdownBegin
		for begin == nil && second < c.runtime {
			second++
			decision := w.Step(s, 1, Interpret(nas, []string{"OB"}), new((c.runtime-second)*1000), time.Unix(second, 0))
			begin = decision.Command.GetShutdownBegin()
		}
		if second != c.beginsAfter || begin.GetStop() != c.stops {
			t.Errorf("%s: after %d s the decision is %v, want a shutdown after %d s that stops: %v", name, second, begin, c.beginsAfter, c.stops)
		}
	}
}

func TestRuntimeOfZeroStopsNoVM(t *testing.T) {
	var w Watch
	if d := w.Step(withLargeVM(), 1, Interpret(nas, []string{"OB"}), new(int64(0)), time.Unix(0, 0)); d.Command != nil {
		t.Errorf("the decision for a battery that is not low and has no estimate = %v, want none", d.Command)
	}
}

func TestServersSwitchOffAlthoughNothingIsLeftToSave(t *testing.T) {
	s := withLargeVM()
	s.Ups.SwitchOff = true
	var w Watch
	w.Step(s, 1, Interpret(nas, []string{"OB"}), new(int64(134_000)), time.Unix(0, 0))
	s.Groups, s.Cluster.Shutdown = nil, &pb.Shutdown{Phase: pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN, ByUps: true}
	if !w.Step(s, 1, Interpret(nas, []string{"OB"}), new(int64(100_000)), time.Unix(34, 0)).SwitchOff {
		t.Error("the server stays on after the shutdown")
	}
}

func TestFullBatteryThatIsTooShortIsAnAlarm(t *testing.T) {
	for _, c := range []struct {
		charge  int32
		runtime int64
		want    bool
	}{{100, 900_000, true}, {100, 1_100_000, false}, {40, 900_000, false}} {
		check := Interpret(nas, []string{"OL"})
		CheckRuntime(withLargeVM(), check, &c.charge, &c.runtime)
		if got := slices.Contains(check.Alarms, tooShort); got != c.want {
			t.Errorf("with %d %% and %d ms, the alarms are %q, want one: %v", c.charge, c.runtime, check.Alarms, c.want)
		}
	}
}
