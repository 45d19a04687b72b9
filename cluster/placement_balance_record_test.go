package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// record returns a load recording of two nodes in which db is busy on the first node for ten minutes.
func record(t *testing.T) []byte {
	t.Helper()
	s := &pb.State{
		Cluster: &pb.Cluster{Id: "c", Format: Format}, Nodes: map[uint64]*pb.Node{}, Groups: map[string]*pb.Group{},
		Volumes: map[string]*pb.Volume{
			"V": {Name: "V", Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}, 2: {State: "direct"}}},
		},
	}
	for id := range uint64(2) {
		s.Nodes[id+1] = &pb.Node{
			Id: id + 1, Name: fmt.Sprintf("s%d", id+1), Epoch: 1, State: pb.NodeState_NODE_STATE_UP,
			Facts: &pb.NodeFacts{MemoryMib: 512 << 10, Cpus: 128},
		}
	}
	s.Nodes[2].Classes = []string{"big"}
	for _, name := range []string{"db", "web"} {
		s.Groups[name] = &pb.Group{
			Name: name, Type: TypeVM, Volume: "V", Owner: 1, Epoch: 1, MemoryMib: 2048, Cpus: 64, Desire: pb.Desire_DESIRE_STARTED,
			Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 1, Epoch: 1},
		}
	}
	var out []byte
	for i := range 60 {
		busy := resources.Load{CPUMilli: 60_000, MemoryMiB: 2000}
		load := map[uint64]NodeLoad{1: {Used: busy.Plus(busy), Machines: map[string]resources.Load{"db": busy, "web": busy}}, 2: {}}
		line, err := BalanceSample(s, load, time.UnixMilli(1_800_000_000_000).Add(time.Duration(i)*10*time.Second), i == 0)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, line...)
	}
	return out
}

func TestSettingsAreTriedOnARecording(t *testing.T) {
	level := func(l pb.BalanceLevel) *pb.BalanceSet {
		return &pb.BalanceSet{Settings: &pb.BalanceSettings{Level: l}, Fields: []string{"level"}}
	}
	rules, err := ParseBalanceRules("hot: when web processor over 80% for 2m move to big")
	if err != nil {
		t.Fatal(err)
	}
	byRule := &pb.BalanceSet{
		Settings: &pb.BalanceSettings{Level: pb.BalanceLevel_BALANCE_LEVEL_RULES, Rules: rules}, Fields: []string{"level", "rules"},
	}
	for name, c := range map[string]struct {
		change *pb.BalanceSet
		want   string
	}{
		"as it is, which is off": {nil, "5m0s db>2"},
		"high":                   {level(pb.BalanceLevel_BALANCE_LEVEL_HIGH), "3m0s db>2"},
		"low":                    {level(pb.BalanceLevel_BALANCE_LEVEL_LOW), ""},
		"a rule":                 {byRule, "2m0s web>2"},
	} {
		r, err := ReplayBalance(record(t), c.change)
		if err != nil {
			t.Fatalf("%s: ReplayBalance failed: %v", name, err)
		}
		var got []string
		for i, m := range r.Moves {
			got = append(got, fmt.Sprintf("%v %s>%d", time.Duration(r.AtMS[i]-r.FromMS)*time.Millisecond, m.Group, m.To))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestWrongRecordingsAreRefused(t *testing.T) {
	whole := string(record(t))
	first, rest, _ := strings.Cut(whole, "\n")
	for name, c := range map[string]struct{ text, want string }{
		"empty":           {"\n", "is empty"},
		"no beginning":    {rest, "the beginning of the recording is missing"},
		"cut":             {whole[:len(whole)-20], "line 60 is not part of a recording"},
		"another file":    {"hello", "line 1 is not part of a recording"},
		"in another turn": {first + "\n" + `{"at_ms":5}`, "line 2 is earlier than"},
		"a year":          {first + "\n" + `{"at_ms":1900000000000}`, "is longer than"},
	} {
		if _, err := ReplayBalance([]byte(c.text), nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the error is %v, want one with %q", name, err, c.want)
		}
	}
	if _, err := ReplayBalance([]byte(whole),
		&pb.BalanceSet{Settings: &pb.BalanceSettings{AfterMs: 1}, Fields: []string{"after"}}); err == nil {
		t.Error("ReplayBalance accepted invalid settings")
	}
}
