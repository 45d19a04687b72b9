package api

import (
	"errors"
	"strings"
	"testing"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/migration"
	"quorate/node/agent"
)

// cpuCluster returns a cluster of two nodes, one with fewer CPU features, and VMs of all kinds.
func cpuCluster() *pb.State {
	node := func(id uint64, name string, lacks ...string) *pb.Node {
		f := &pb.NodeFacts{CpuVendor: "GenuineIntel", CpuFamily: "6", Accelerator: "kvm"}
		for _, m := range []string{"x86-64-v2", "IvyBridge"} {
			f.CpuModels = append(f.CpuModels, &pb.CpuModel{Name: m})
		}
		f.CpuModels = append(f.CpuModels, &pb.CpuModel{Name: "Haswell-noTSX", Missing: lacks})
		return &pb.Node{Id: id, Name: name, Facts: f}
	}
	machine := func(name, model, from string) *pb.Group {
		return &pb.Group{
			Name: name, Type: "vm", Owner: 1, Status: &pb.GroupStatus{CpuModel: model, CpuFrom: from, State: pb.GroupState_GROUP_STATE_ONLINE},
		}
	}
	return &pb.State{
		Cluster: &pb.Cluster{CpuModel: "IvyBridge"}, Nodes: map[uint64]*pb.Node{1: node(1, "s1"), 2: node(2, "s2", "avx2")},
		Groups: map[string]*pb.Group{
			"new": machine("new", "IvyBridge", "cluster"), "less": machine("less", "IvyBridge,-avx", "cluster"),
			"old": machine("old", "x86-64-v2", "cluster"), "own": machine("own", "x86-64-v2", ""),
			"Cluster Group": {Name: "Cluster Group", Type: "cluster"},
		},
	}
}

func TestCPUModelsAreReported(t *testing.T) {
	s := cpuCluster()
	got := answer.CPU(s)
	if got.Model != "IvyBridge" || !got.Set || got.Baseline != "IvyBridge" || len(got.Nodes) != 2 || len(got.Machines) != 4 {
		t.Fatalf("CPU() = %v, want model and baseline IvyBridge, 2 nodes and 4 VMs", got)
	}
	if n := got.Nodes[0]; n.Most != "Haswell-noTSX" || n.LacksOf != "" || len(n.LacksOfSet) != 0 {
		t.Errorf("first node = %v, want Haswell-noTSX and nothing lacking", n)
	}
	if n := got.Nodes[1]; n.Most != "IvyBridge" || n.LacksOf != "Haswell-noTSX" || strings.Join(n.Lacks, " ") != "avx2" {
		t.Errorf("second node = %v, want IvyBridge, lacking avx2 of Haswell-noTSX", n)
	}
	for _, m := range got.Machines {
		if want := m.Name == "old"; m.Waits != want {
			t.Errorf("Waits of the VM %s = %v, want %v", m.Name, m.Waits, want)
		}
	}
	s.Nodes[2].Facts.CpuVendor, s.Cluster.CpuModel = "AuthenticAMD", ""
	if got := answer.CPU(s); got.Baseline != "" || !strings.Contains(got.WhyNone, "AuthenticAMD (s2)") ||
		got.Model != migration.DefaultModel || got.Set {
		t.Errorf("CPU() with mixed vendors = %v, want no baseline and the default model", got)
	}
}

// TestAutoCPUModelIsReported checks the model that "auto" currently means, and which VMs cannot migrate to a
// new node.
func TestAutoCPUModelIsReported(t *testing.T) {
	s := cpuCluster()
	s.Cluster.CpuModel = "auto"
	got := answer.CPU(s)
	if !got.Auto || got.Model != "IvyBridge" {
		t.Errorf("CPU() = %v, want auto with the model IvyBridge", got)
	}
	if text := agent.LacksOfMachines(s, s.Nodes[2]); text != "" {
		t.Errorf("LacksOfMachines for VMs with a lower CPU model = %s, want none", text)
	}
	s.Groups["own"].Status.CpuModel = "Haswell-noTSX"
	if text := agent.LacksOfMachines(s, s.Nodes[2]); !strings.Contains(text, "s2 lacks features of the CPU model used by own") ||
		!strings.Contains(text, "which gives them IvyBridge") {
		t.Errorf("LacksOfMachines = %q, want it to name the VM own and the model IvyBridge", text)
	}
}

func TestModelIsChosen(t *testing.T) {
	s := cpuCluster()
	for name, want := range map[string]string{"auto": "auto", "host": "host", "IvyBridge": "IvyBridge", "x86-64-v2": "x86-64-v2"} {
		if got, err := agent.ChosenModel(s, name, false); got != want || err != nil {
			t.Errorf("ChosenModel(%q) = %q, %v; want %q", name, got, err, want)
		}
	}
	if _, err := agent.ChosenModel(s, "Haswell-noTSX", false); err == nil || !strings.Contains(err.Error(), "s2 lacks avx2") {
		t.Errorf("ChosenModel(Haswell-noTSX) = %v, want an error that s2 lacks avx2", err)
	}
	if got, err := agent.ChosenModel(s, "Haswell-noTSX", true); got != "Haswell-noTSX" || err != nil {
		t.Errorf("ChosenModel(Haswell-noTSX) with force = %q, %v; want Haswell-noTSX", got, err)
	}
	if _, err := agent.ChosenModel(s, "Haswell,-avx2", true); !errors.Is(err, agent.ErrUnknownModel) {
		t.Errorf("ChosenModel with feature flags = %v, want ErrUnknownModel", err)
	}
}

// TestFactsOfANewNode checks that a node's facts, including its CPU, come from its description before it is a
// member.
func TestFactsOfANewNode(t *testing.T) {
	f := agent.FactsBefore(&apipb.NodeDescription{
		Version: "1", Format: 5, CpuVendor: "V", Cpus: 8, MemoryMib: 4096, QemuVersion: "9.0", Accelerator: "kvm",
		CpuModels: []*apipb.CpuModel{{Name: "EPYC", Missing: []string{"avx2"}}},
	})
	if f.Version != "1" || f.Format != 5 || f.CpuVendor != "V" || f.Accelerator != "kvm" || f.CpuModels[0].Missing[0] != "avx2" {
		t.Errorf("FactsBefore = %v, want the version, format, CPU and accelerator of the description", f)
	}
	if f.Cpus != 8 || f.MemoryMib != 4096 || f.QemuVersion != "9.0" {
		t.Errorf("facts = %v, want 8 CPUs, 4096 MiB and QEMU 9.0", f)
	}
}
