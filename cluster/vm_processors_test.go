package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/migration"
)

// TestClusterHasACPUModel checks the default CPU model and changing it.
func TestClusterHasACPUModel(t *testing.T) {
	d := newDB(t)
	set := func(model string) *pb.Command {
		return &pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{CpuModel: &model}}}
	}
	if got := CPUModelOf(d.State()); got != "x86-64-v2" {
		t.Fatalf("default CPU model = %s, want x86-64-v2", got)
	}
	d.must(set("EPYC-Rome"))
	if got := CPUModelOf(d.State()); got != "EPYC-Rome" {
		t.Fatalf("CPU model after ClusterSet = %s, want EPYC-Rome", got)
	}
	d.refused(set(""), "1 to 63 characters")
	d.refused(set("EPYC,+avx2"), "contain only letters")
	events := d.State().Events
	if last := events[len(events)-1]; !strings.Contains(last.Text, "EPYC-Rome when they start, it was x86-64-v2") {
		t.Errorf("newest event = %q, want it to name the new model EPYC-Rome and the previous x86-64-v2", last.Text)
	}
}

// TestAutoFollowsTheNodes checks that a starting VM gets the CPU features that all nodes have, and that a
// running VM keeps its features and cannot migrate to a node that lacks any.
func TestAutoFollowsTheNodes(t *testing.T) {
	node := func(id uint64, name string, models []string, guards ...string) *pb.Node {
		f := &pb.NodeFacts{Accelerator: "kvm", CpuVendor: "GenuineIntel", Format: 11, CpuGuards: guards}
		for _, m := range models {
			f.CpuModels = append(f.CpuModels, &pb.CpuModel{Name: m})
		}
		return &pb.Node{Id: id, Name: name, Facts: f}
	}
	s := &pb.State{Cluster: &pb.Cluster{CpuModel: migration.AutoModel, Format: 11}, Nodes: map[uint64]*pb.Node{
		1: node(1, "s1", []string{"SandyBridge-IBRS", "IvyBridge-IBRS"}, "ssbd", "spec-ctrl"),
	}}
	const newer, older = "IvyBridge-IBRS,+spec-ctrl,+ssbd", "SandyBridge-IBRS,+spec-ctrl"
	if got := CPUModelOf(s); got != newer {
		t.Fatalf("CPU model with one node = %s, want %s", got, newer)
	}
	s.Nodes[2] = node(2, "s2", []string{"SandyBridge-IBRS"}, "spec-ctrl")
	if got := CPUModelOf(s); got != older {
		t.Errorf("CPU model after an older node joined = %s, want %s", got, older)
	}
	runs := &pb.Group{Status: &pb.GroupStatus{CpuModel: newer}}
	if got := CannotRun(runs, s.Nodes[2]); got != "QEMU on s2 does not know this model" {
		t.Errorf("CannotRun for the running VM on s2 = %q, want \"QEMU on s2 does not know this model\"", got)
	}
	runs.Status.CpuModel = "SandyBridge-IBRS,+spec-ctrl,+ssbd"
	if got := CannotRun(runs, s.Nodes[2]); got != "s2 lacks ssbd" {
		t.Errorf("CannotRun for the running VM on s2 = %q, want \"s2 lacks ssbd\"", got)
	}
	runs.Owner = 1
	if got := message.Strings(Notes(s, runs, time.Time{})); len(got) != 1 ||
		!strings.Contains(got[0], "s2 lacks ssbd: it cannot move there until") {
		t.Errorf("Notes = %q, want one note that the VM cannot move to s2, which lacks ssbd", got)
	}
	// Replicas of an earlier version apply the same commands, but check fewer CPU models.
	if got := cannotRun(runs, s.Nodes[2], 10); got != "" {
		t.Errorf("cannotRun in a database of format 10 = %q, want empty", got)
	}
}

// TestVMDoesNotMigrateToANodeWithoutItsCPUModel checks that migration targets are judged by the CPU model that
// the VM was started with.
func TestVMDoesNotMigrateToANodeWithoutItsCPUModel(t *testing.T) {
	n := &pb.Node{
		Name: "s2", Facts: &pb.NodeFacts{CpuModels: []*pb.CpuModel{{Name: "x86-64-v2"}, {Name: "EPYC", Missing: []string{"sha-ni", "avx2"}}}},
	}
	for model, want := range map[string]string{
		"": "", "x86-64-v2": "", "host": "", "EPYC": "s2 lacks sha-ni, avx2", "EPYC,-avx2": "s2 lacks sha-ni",
		"EPYC,-avx2,-sha-ni": "", "EPYC-Rome": "QEMU on s2 does not know this model",
	} {
		if got := CannotRun(&pb.Group{Status: &pb.GroupStatus{CpuModel: model}}, n); got != want {
			t.Errorf("%q: %q, want %q", model, got, want)
		}
	}
	if got := CannotRun(&pb.Group{Status: &pb.GroupStatus{CpuModel: "EPYC"}}, &pb.Node{Name: "s3"}); got != "" {
		t.Errorf("CannotRun for a node that has not reported its CPU = %q, want empty", got)
	}
}

// TestStartedCPUModelIsReported checks that a VM's CPU model is reported, and reported
// again if it differs after a migration or a start.
func TestStartedCPUModelIsReported(t *testing.T) {
	g := &pb.Group{Name: "sql", Epoch: 3}
	l := Local{Node: 1, Machines: map[string]LocalMachine{"sql": {Running: true, CPUModel: "EPYC", CPUFrom: CPUFromCluster}}}
	online := pb.GroupState_GROUP_STATE_ONLINE
	out := report(l, g, online, message.Text{})
	if len(out) != 1 {
		t.Fatalf("actions = %v, want one report", out)
	}
	g.Status = out[0].(Report).Command.GetGroupReport().Status
	if g.Status.CpuModel != "EPYC" || g.Status.CpuFrom != CPUFromCluster {
		t.Fatalf("reported status = %v, want the CPU model EPYC from the cluster", g.Status)
	}
	if out := report(l, g, online, message.Text{}); len(out) != 0 {
		t.Fatalf("the same CPU model is reported twice: %v", out)
	}
	l.Machines["sql"] = LocalMachine{Running: true, CPUModel: "host"}
	if out := report(l, g, online, message.Text{}); len(out) != 1 {
		t.Fatal("a changed CPU model is not reported")
	}
}

func TestProcessorsOmitsLeavingNodes(t *testing.T) {
	s := &pb.State{
		Nodes: map[uint64]*pb.Node{
			2: {Name: "s2", Leaving: true}, 1: {Name: "s1", Facts: &pb.NodeFacts{Accelerator: "kvm", CpuVendor: "V"}}, 3: {Name: "s3"},
		},
	}
	var names []string
	for _, p := range Processors(s) {
		names = append(names, p.Node)
	}
	if !slices.Equal(names, []string{"s1", "s3"}) || !Processors(s)[0].KVM {
		t.Errorf("Processors = %v, want s1 and s3 with KVM", names)
	}
}
