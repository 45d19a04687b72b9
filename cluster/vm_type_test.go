package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestNewVMsGetTheNewestTypeThatRunsEverywhere(t *testing.T) {
	const usual = "pc-q35-7.2"
	qemu10 := &pb.MachineTypes{Current: []string{"microvm", "pc-i440fx-10.0", "pc-q35-10.0", usual, "pc-q35-8.2", "pc-q35-9.2"}}
	qemu11 := &pb.MachineTypes{Current: []string{"pc-q35-10.0", "pc-q35-11.1", "pc-q35-8.2", "pc-q35-9.2"}, Deprecated: []string{usual}}
	for name, c := range map[string]struct {
		nodes []*pb.MachineTypes
		peer  *pb.Peer
		want  string
	}{
		"the same QEMU":                {[]*pb.MachineTypes{qemu11, qemu11}, nil, "pc-q35-11.1"},
		"one node is older":            {[]*pb.MachineTypes{qemu11, qemu10}, nil, "pc-q35-10.0"},
		"one node has not reported":    {[]*pb.MachineTypes{qemu10, nil}, nil, usual},
		"the second site is older":     {[]*pb.MachineTypes{qemu11}, &pb.Peer{MachineTypes: []string{usual, "pc-q35-9.2"}}, "pc-q35-9.2"},
		"the second site does not say": {[]*pb.MachineTypes{qemu10}, &pb.Peer{}, usual},
		"and the usual is deprecated":  {[]*pb.MachineTypes{qemu11}, &pb.Peer{}, "pc-q35-8.2"},
		"it has only a deprecated one": {[]*pb.MachineTypes{qemu11}, &pb.Peer{MachineTypes: []string{usual}}, usual},
	} {
		s := &pb.State{Nodes: map[uint64]*pb.Node{}}
		for i, types := range c.nodes {
			s.Nodes[uint64(i)] = &pb.Node{Facts: &pb.NodeFacts{MachineTypes: types}}
		}
		if c.peer != nil {
			s.Peers = map[string]*pb.Peer{"b": c.peer}
		}
		if got := MachineTypeForNew(s, usual); got != c.want {
			t.Errorf("%s: MachineTypeForNew = %s, want %s", name, got, c.want)
		}
	}
}

func TestChosenMachineTypeIsOnEveryNode(t *testing.T) {
	older := &pb.MachineTypes{Current: []string{"microvm", "pc-q35-10.0", "pc-q35-7.2", "pc-q35-9.2"}}
	newer := &pb.MachineTypes{Current: []string{"microvm", "pc-q35-10.0", "pc-q35-11.1", "pc-q35-9.2"}, Deprecated: []string{"pc-q35-7.2"}}
	s := &pb.State{Nodes: map[uint64]*pb.Node{
		1: {Name: "s1", Facts: &pb.NodeFacts{MachineTypes: older}},
		2: {Name: "s2", Facts: &pb.NodeFacts{MachineTypes: newer}},
	}}
	for typed, want := range map[string]string{
		"latest": "pc-q35-10.0", " Q35 ": "pc-q35-10.0", "9.2": "pc-q35-9.2", "pc-q35-7.2": "pc-q35-7.2", "11.1": "", "microvm": "", "": "",
	} {
		if got, err := ChooseMachineType(s, typed); got != want || (err != nil) != (want == "") {
			t.Errorf("ChooseMachineType(%q) = %q, %v, want %q", typed, got, err, want)
		}
	}
	s.Nodes[3] = &pb.Node{Name: "s3"}
	if got, err := ChooseMachineType(s, "latest"); err == nil {
		t.Errorf("ChooseMachineType = %s, although s3 has not reported its types", got)
	}
}
