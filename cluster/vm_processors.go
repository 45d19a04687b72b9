package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
)

// CPUFromCluster is the CpuFrom of a VM that has the CPU model of the cluster.
const CPUFromCluster = "cluster"

// autoFormat is the first database format in which the CPU model of the cluster may be
// migration.AutoModel: nodes of earlier versions would take that for the name of a model.
const autoFormat = 11

// IsAutoCPU reports whether VMs with the CPU model of the cluster get the features that
// all nodes have at their start.
func IsAutoCPU(s *pb.State) bool { return s.GetCluster().GetCpuModel() == migration.AutoModel }

// CPUModelOf returns the CPU model of the cluster for VMs that start now.
func CPUModelOf(s *pb.State) string {
	if IsAutoCPU(s) {
		return migration.Auto(Processors(s))
	}
	return CPUSetting(s)
}

// CPUSetting returns the setting of the CPU model, which may be migration.AutoModel.
func CPUSetting(s *pb.State) string {
	return cmp.Or(s.GetCluster().GetCpuModel(), migration.DefaultModel)
}

// ProcessorOf returns the CPU features that a node reported for VMs.
func ProcessorOf(n *pb.Node) migration.Processor {
	f := n.GetFacts()
	p := migration.Processor{
		Node: n.GetName(), Vendor: f.GetCpuVendor(), KVM: f.GetAccelerator() == "kvm", Models: map[string][]string{}, Guards: f.GetCpuGuards(),
	}
	for _, m := range f.GetCpuModels() {
		p.Models[m.Name] = m.Missing
	}
	if p.Guards == nil && FormatOfNode(n) >= autoFormat && len(p.Models) > 0 {
		p.Guards = []string{} // the node has reported that it has no mitigation features
	}
	return p
}

// Processors returns the CPU features of all nodes that are not leaving. Nodes without KVM are omitted if
// another node has it.
func Processors(s *pb.State) []migration.Processor {
	var out []migration.Processor
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if n := s.Nodes[id]; !n.Leaving && !LacksKVM(s, n) {
			p := ProcessorOf(n)
			if FormatOf(s) < recentModelsFormat { // a node may still return to a version without them
				maps.DeleteFunc(p.Models, func(model string, _ []string) bool { return slices.Contains(recentModels, model) })
			}
			out = append(out, p)
		}
	}
	return out
}

// CannotRun describes the known features of a running VM's CPU model that a node lacks, which would make a
// migration there fail. It returns an empty string if none is missing.
func CannotRun(g *pb.Group, n *pb.Node) string { return cannotRun(g, n, FormatOfNode(n)) }

// laterModels are the models that nodes report since autoFormat.
var laterModels = []string{
	"Nehalem-IBRS", "Westmere-IBRS", "SandyBridge-IBRS", "IvyBridge-IBRS", "Haswell-noTSX-IBRS", "Broadwell-noTSX-IBRS", "EPYC-IBPB",
}

// cannotRun is CannotRun by the rules of a format. Apply uses it with the database format.
func cannotRun(g *pb.Group, n *pb.Node, format uint32) string {
	model, p := g.GetStatus().GetCpuModel(), ProcessorOf(n)
	base := migration.BaseOf(model)
	if !slices.Contains(migration.Models(), base) || !modelKnownIn(format, base) {
		return "" // nodes do not report other models; the migration itself checks them
	}
	if format < autoFormat {
		p.Guards = nil
	}
	return strings.Join(migration.Lacking(model, []migration.Processor{p}), "; ")
}

// processorNotes returns the nodes to which a running VM cannot move because of its CPU
// model.
func processorNotes(s *pb.State, g *pb.Group) (out []message.Text) {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if lacks := CannotRun(g, s.Nodes[id]); id != g.Owner && lacks != "" {
			out = append(out, catalog.CPUModelPreventsMove.With(g.Status.CpuModel, lacks))
		}
	}
	return out
}

// setCPU changes the CPU model of the cluster. It does not check whether the model exists:
// versions know different models, and replicas must not differ.
func (d *Database) setCPU(c *pb.Command, model string) *pb.Result {
	if err := CheckName(catalog.NounCPUModel.With(), model); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	was := CPUSetting(d.s)
	d.s.Cluster.CpuModel = model
	d.event(c, d.s.Cluster.Name, catalog.ClusterSetCPUModel.With(model, was))
	return ok()
}
