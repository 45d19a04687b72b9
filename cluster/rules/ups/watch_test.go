package ups

import (
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func describe(d Decision) string {
	switch {
	case d.SwitchOff:
		return "off"
	case d.Command.GetShutdownBegin() != nil:
		return "begin"
	case d.Command.GetShutdownCancel() != nil:
		return "cancel"
	}
	return ""
}

func TestDecisions(t *testing.T) {
	const address = "ups@nas:3493"
	// A poll has the status that this node reads, and the one that the other node has reported. An empty one is a fault.
	type poll struct {
		second           int64
		own, other, want string
	}
	down := &pb.Shutdown{Id: 1, Phase: pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN, ByUps: true}
	for _, c := range []struct {
		name     string
		shutdown *pb.Shutdown
		polls    []poll
	}{
		{"low battery", nil, []poll{{0, "OL LB", "", ""}, {1, "OB", "", ""}, {2, "OB DISCHRG LB", "OL", "begin"}}},
		{"forced shutdown", nil, []poll{{0, "FSD OL", "", "begin"}}},
		{"time on battery", nil, []poll{{0, "OB", "", ""}, {9, "", "", ""}, {299, "OB", "", ""}, {300, "OB", "", "begin"}}},
		{"two short outages", nil, []poll{{0, "OB", "", ""}, {200, "OL", "", ""}, {201, "OB", "", ""}, {500, "OB", "", ""}}},
		{"calibration", nil, []poll{{0, "OB CAL", "", ""}, {900, "OB LB CAL", "", ""}}},
		{"silent on mains", nil, []poll{{0, "OL", "", ""}, {900, "", "", ""}}},
		{"silent on battery", nil, []poll{{0, "OB", "", ""}, {29, "WAIT", "", ""}, {30, "", "", "begin"}}},
		{"lagging report", nil, []poll{{0, "OB", "OL", ""}, {2, "", "OL", ""}, {30, "", "", "begin"}}},
		{"only this node is cut off", nil, []poll{{0, "OB", "OB", ""}, {60, "", "OB", ""}, {90, "", "OL", ""}, {900, "", "", ""}}},
		{"VMs still run", &pb.Shutdown{Phase: pb.ShutdownPhase_SHUTDOWN_PHASE_STOPPING}, []poll{{0, "OB LB", "", ""}}},
		{"nothing runs", down, []poll{{0, "OB LB", "", "off"}, {2, "OL LB", "", ""}}},
		{"boot before the NUT server", down, []poll{{0, "", "OB LB", ""}, {900, "", "OB LB", ""}}},
		{"power returns", down, []poll{{0, "OL LB", "", ""}, {200, "OL", "", ""}, {319, "OL", "", ""}, {320, "OL", "", "cancel"}}},
		{"power flickers", down, []poll{{0, "OL", "", ""}, {60, "OB", "", ""}, {120, "OL", "", ""}}},
		{"shutdown by a user", &pb.Shutdown{Phase: down.Phase}, []poll{{0, "OL", "", ""}, {900, "OL", "", ""}}},
		{"outage during the start", &pb.Shutdown{Phase: pb.ShutdownPhase_SHUTDOWN_PHASE_STARTING_HIGH}, []poll{{0, "OB LB", "", "begin"}}},
	} {
		other := &pb.NodeFindings{}
		s := &pb.State{
			Cluster: &pb.Cluster{Shutdown: c.shutdown},
			Ups:     &pb.Ups{Address: address, AfterMs: 300_000, ResumeAfterMs: 120_000, SwitchOff: true},
			Nodes:   map[uint64]*pb.Node{2: {State: pb.NodeState_NODE_STATE_UP, Checks: &pb.NodeChecks{Found: other}}},
		}
		var w Watch
		for _, p := range c.polls {
			other.Ups = Interpret(address, strings.Fields(p.other))
			if got := describe(w.Step(s, 1, Interpret(address, strings.Fields(p.own)), nil, time.Unix(p.second, 0))); got != p.want {
				t.Errorf("%s: the decision after %d s is %q, want %q", c.name, p.second, got, p.want)
			}
		}
		s.Ups.Address = "new@nas:3493"
		for _, late := range []*pb.UpsCheck{Interpret(address, []string{"FSD"}), Interpret(s.Ups.Address, nil)} {
			if got := describe(w.Step(s, 1, late, nil, time.Unix(9000, 0))); got != "" {
				t.Errorf("%s: after the UPS was replaced, the decision for %v is %q, want none", c.name, late, got)
			}
		}
	}
}
