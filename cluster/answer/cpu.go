package answer

import (
	"maps"
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/migration"
)

// CPU describes the CPUs of the nodes and the CPU models of the VMs.
func CPU(s *pb.State) *apipb.ClusterCpuResponse {
	out := &apipb.ClusterCpuResponse{
		Model: cluster.CPUModelOf(s), Set: s.Cluster.CpuModel != "", Auto: cluster.IsAutoCPU(s), Models: migration.Models(),
	}
	baseline, err := migration.Baseline(cluster.Processors(s))
	out.Baseline = baseline
	if err != nil {
		out.WhyNone = err.Error()
	}
	var all []migration.Processor
	for _, n := range cluster.SortedNodes(s) {
		all = append(all, cluster.ProcessorOf(n))
	}
	for i, n := range cluster.SortedNodes(s) {
		f := n.GetFacts()
		c := &apipb.CpuNode{
			Name: n.Name, Vendor: f.GetCpuVendor(), Family: f.GetCpuFamily(), Processor: f.GetCpuModel(), Accelerator: f.GetAccelerator(),
		}
		c.Most, _ = migration.Baseline(all[i : i+1])
		c.LacksOf, c.Lacks = migration.LacksOfOthers(all, i)
		if len(all[i].Models) > 0 {
			c.LacksOfSet, _ = all[i].Lacks(out.Model)
		}
		out.Nodes = append(out.Nodes, c)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		if g := s.Groups[name]; g.Type == "vm" {
			out.Machines = append(out.Machines, cpuMachine(s, g, out.Model))
		}
	}
	return out
}

func cpuMachine(s *pb.State, g *pb.Group, model string) *apipb.CpuMachine {
	st := g.GetStatus()
	c := &apipb.CpuMachine{
		Name: g.Name, Owner: cluster.NodeName(s, g.Owner), State: cluster.GroupStateOf(st.GetState()),
		Model: st.GetCpuModel(), Cluster: st.GetCpuFrom() == cluster.CPUFromCluster,
	}
	c.Waits = c.Cluster && !migration.Same(c.Model, model)
	return c
}
