package answer

import (
	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/resources"
)

// Load converts the load that a node measured to its API form.
func Load(l cluster.NodeLoad) *apipb.LoadResponse {
	use := func(l resources.Load) *apipb.Use { return &apipb.Use{CpuMilli: l.CPUMilli, MemoryMib: l.MemoryMiB} }
	out := &apipb.LoadResponse{
		Used: use(l.Used), CpuStalled: l.CPUStalled, MemoryStalled: l.MemoryStalled, IoStalled: l.IOStalled, Machines: map[string]*apipb.Use{},
	}
	for name, u := range l.Machines {
		out.Machines[name] = use(u)
	}
	return out
}
