package cluster

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/quorum"
)

// TestUpdateKeepsQuorum checks that an update leaves three of five votes available.
func TestUpdateKeepsQuorum(t *testing.T) {
	const witness = 1 << 32
	for name, c := range map[string]struct {
		voters, here  []uint64
		stands, never bool
	}{
		"it alone votes":                     {[]uint64{1}, []uint64{1}, false, true},
		"another alone votes":                {[]uint64{2}, []uint64{2}, true, false},
		"two nodes":                          {[]uint64{1, 2}, []uint64{1, 2}, false, true},
		"two and a witness":                  {[]uint64{1, 2, witness}, []uint64{1, 2, witness}, true, false},
		"two and a witness that is not here": {[]uint64{1, 2, witness}, []uint64{1, 2}, false, false},
		"five, of which one lags":            {[]uint64{1, 2, 3, 4, 5}, []uint64{1, 2, 3, 4}, true, false},
		"five, of which two lag":             {[]uint64{1, 2, 3, 4, 5}, []uint64{1, 2, 3}, false, false},
		"it has no vote":                     {[]uint64{2, 3, 4}, []uint64{2, 3}, true, false},
	} {
		in := Input{Conf: quorum.Configuration{Voters: c.voters}, CaughtUp: map[uint64]bool{}}
		for _, id := range c.here {
			in.CaughtUp[id] = true
		}
		if stands, never := hasQuorumWithout(in, 1); stands != c.stands || never != c.never {
			t.Errorf("%s: without node 1 the cluster stands: %v, never: %v; want %v, %v", name, stands, never, c.stands, c.never)
		}
	}
}

// TestUnhealthyNodeGetsNoFailback checks the reasons why a node is considered unhealthy after an update.
func TestUnhealthyNodeGetsNoFailback(t *testing.T) {
	up := func() *pb.State {
		s := &pb.State{Cluster: &pb.Cluster{Id: "c"}, Nodes: map[uint64]*pb.Node{}, Volumes: map[string]*pb.Volume{}}
		for id := range uint64(2) {
			s.Nodes[id+1] = &pb.Node{Id: id + 1, State: pb.NodeState_NODE_STATE_UP}
		}
		for _, name := range []string{"V1", "V2"} {
			s.Volumes[name] = &pb.Volume{Name: name, Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}, 2: {State: "direct"}}}
		}
		return s
	}
	for want, change := range map[string]func(s *pb.State){
		"":                             func(*pb.State) {},
		"it is down":                   func(s *pb.State) { s.Nodes[1].State = pb.NodeState_NODE_STATE_DOWN },
		"its clusterd does not answer": func(s *pb.State) { s.Nodes[1].Unmonitored = true },
		"it is quarantined":            func(s *pb.State) { s.Nodes[1].QuarantinedMs = 5 },
		"it does not reach V2":         func(s *pb.State) { s.Volumes["V2"].Status[1].State = PathLost },
		"it does not reach V1, V2": func(s *pb.State) {
			s.Volumes["V1"].Status[1].State = "redirected"
			delete(s.Volumes["V2"].Status, 1)
		},
	} {
		s := up()
		change(s)
		if got := unhealthyReason(s, s.Nodes[1]).String(); got != want {
			t.Errorf("it is not well since %q, want %q", got, want)
		}
	}
	s := up() // a volume that is closed, or that no node reaches, does not make the node unhealthy
	s.Volumes["V1"].Status = map[uint64]*pb.VolumeStatus{1: {State: "offline"}, 2: {State: "offline"}}
	s.Volumes["V2"].Maintenance, s.Volumes["V2"].Status[1].State = true, "closed"
	if got := unhealthyReason(s, s.Nodes[1]).String(); got != "" {
		t.Errorf("unhealthyReason with only closed or unreachable volumes = %q, want empty", got)
	}
}

func TestWrongUpdatesAreRefused(t *testing.T) {
	d := Found(&pb.Cluster{Id: "c", Name: "c", Format: Format}, &pb.Node{Id: 1, Name: "s1"})
	right := func() *pb.Update {
		return &pb.Update{Command: "true", LimitMs: 60_000, PatienceMs: 60_000, Nodes: []*pb.UpdateNode{{Node: 1}}}
	}
	for want, change := range map[string]func(u *pb.Update){
		"runs a command of up to": func(u *pb.Update) { u.Command = " \n" },
		"of up to 65536 bytes":    func(u *pb.Update) { u.Command = strings.Repeat("x", maxUpdateCommand+1) },
		"names no node":           func(u *pb.Update) { u.Nodes = nil },
		"there is no node 7":      func(u *pb.Update) { u.Nodes[0].Node = 7 },
		"names s1 twice":          func(u *pb.Update) { u.Nodes = append(u.Nodes, u.Nodes[0]) },
		"not 1s and 1m0s":         func(u *pb.Update) { u.LimitMs = 1000 },
		"not 1m0s and 2400h0m0s":  func(u *pb.Update) { u.PatienceMs = 2400 * 3600_000 },
		"not -1ms and 1m0s":       func(u *pb.Update) { u.LimitMs = -1 },
	} {
		u := right()
		change(u)
		if res := d.updateStart(&pb.Command{}, &pb.UpdateStart{Update: u}); !strings.Contains(res.Message, want) || d.s.Cluster.Update != nil {
			t.Errorf("it is answered %q, want %q", res.Message, want)
		}
	}
	if res := d.updateStart(&pb.Command{}, &pb.UpdateStart{}); res.Code != pb.Code_CODE_INVALID {
		t.Errorf("result of an empty update = %v, want CODE_INVALID", res)
	}
	if res := d.updateStart(&pb.Command{}, &pb.UpdateStart{Update: right()}); res.Code != pb.Code_CODE_OK || res.Number != 1 {
		t.Errorf("result of a valid update = %v, want CODE_OK and number 1", res)
	}
}

// TestBalanceSettingsRoundTrip checks that load-balancing settings survive formatting and
// parsing.
func TestBalanceSettingsRoundTrip(t *testing.T) {
	for _, word := range []string{"off", "rules", "low", "medium", "high"} {
		if l, err := ParseBalanceLevel(word); err != nil || BalanceLevelOf(l) != word {
			t.Errorf("ParseBalanceLevel(%q) = %v, %v, want a round trip", word, l, err)
		}
	}
	for _, word := range []string{"any", "22-6", "22-6,12-13"} {
		if h, err := ParseBalanceHours(word); err != nil || BalanceHoursOf(h) != word {
			t.Errorf("ParseBalanceHours(%q) = %v, %v, want a round trip", word, h, err)
		}
	}
	for _, word := range []string{"", "22", "22-24", "5-5", "a-b", "1-2,"} {
		if h, err := ParseBalanceHours(word); err == nil {
			t.Errorf("ParseBalanceHours(%q) = %v, want an error", word, h)
		}
	}
	if l, err := ParseBalanceLevel("wild"); err == nil {
		t.Errorf("ParseBalanceLevel(\"wild\") = %v, want an error", l)
	}
	rule := "hot: when db processor over 80% for 5m move to big"
	if r, err := ParseBalanceRules(rule); err != nil || BalanceRuleOf(r[0]) != rule {
		t.Errorf("ParseBalanceRules(%q) = %v, %v, want a round trip", rule, r, err)
	}
}
