package answer

import (
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// mixedQEMUs returns a cluster in which s2 has a newer QEMU than s1.
func mixedQEMUs() *pb.State {
	node := func(name string, current, deprecated string) *pb.Node {
		types := &pb.MachineTypes{Current: strings.Fields(current), Deprecated: strings.Fields(deprecated)}
		return &pb.Node{Name: name, Facts: &pb.NodeFacts{MachineTypes: types}}
	}
	return &pb.State{Cluster: &pb.Cluster{Format: cluster.Format}, Nodes: map[uint64]*pb.Node{
		1: node("s1", "pc-i440fx-10.0 pc-q35-10.0 pc-q35-4.2 pc-q35-7.2 pc-q35-9.2", ""),
		2: node("s2", "pc-i440fx-10.0 pc-q35-10.0 pc-q35-10.2 pc-q35-9.2", "pc-q35-7.2"),
	}}
}

func TestStatusWarnsOfOutdatedHardware(t *testing.T) {
	lacking, complete := &pb.MachineSize{MissingDevices: []string{"generation ID", "tablet"}}, &pb.MachineSize{MachineType: "pc-q35-9.2"}
	for _, c := range []struct {
		now, next *pb.MachineSize
		want      string // empty: no problem
	}{
		{nil, nil, ""},
		{complete, nil, ""},
		{&pb.MachineSize{MachineType: "q35"}, nil, ""},
		{lacking, nil, "clusterctl vm set 'DC 1' --upgrade-devices"},
		{lacking, complete, "Stop and start it"},
		{&pb.MachineSize{MachineType: "pc-q35-7.2"}, nil, "QEMU on s2 has deprecated the machine type pc-q35-7.2, used by DC 1"},
		{&pb.MachineSize{MachineType: "pc-q35-7.2"}, complete, ""},
		{&pb.MachineSize{MachineType: "pc-q35-4.2"}, nil, "QEMU on s2 lacks the machine type pc-q35-4.2"},
	} {
		g := Group(mixedQEMUs(), &pb.Group{Name: "DC 1", Type: cluster.TypeVM, Status: &pb.GroupStatus{Size: c.now, Next: c.next}})
		got := problemLines(&apipb.StatusResponse{Groups: []*apipb.GroupInfo{g}})
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%v, then %v: problems = %q, want %q", c.now, c.next, got, c.want)
		}
	}
}

func TestMachineTypeMustBeOnAllNodes(t *testing.T) {
	for text, want := range map[string]string{
		"latest": "pc-q35-10.0", "Q35": "pc-q35-10.0", " 9.2": "pc-q35-9.2", "PC-Q35-7.2": "pc-q35-7.2",
		"pc-q35-10.2":    "QEMU on s1 lacks the machine type pc-q35-10.2, so",
		"pc-i440fx-10.0": `"pc-i440fx-10.0" is not a q35 machine type`, "": `"" is not a q35`,
	} {
		got, err := cluster.ChooseMachineType(mixedQEMUs(), text)
		if got != want && (err == nil || !strings.Contains(want, " ") || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("ChooseMachineType(%q) = %q, %v; want %q", text, got, err, want)
		}
	}
}
