package answer

import (
	"fmt"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// AddCapacity adds to each node its limits, and how much of them is allocated.
func AddCapacity(s *pb.State, nodes []*apipb.NodeInfo) {
	for _, c := range cluster.Candidates(s) {
		for _, n := range nodes {
			if n.Id == c.ID && c.Up {
				n.MemoryLimitMib, n.MemoryGivenMib = c.MemoryMiB, c.CommittedMiB
				n.CpuLimit, n.CpusGiven = c.CPUs, c.CommittedCPUs
			}
		}
	}
}

// capacityProblems warns of a node that is beyond its limits.
func capacityProblems(n *apipb.NodeInfo, add problemAdder) {
	if n.MemoryLimitMib > 0 && n.MemoryGivenMib > n.MemoryLimitMib {
		add(Weak, "capacity", n.Name,
			fmt.Sprintf("the VMs on %s have %d MiB of memory, and its limit is %d MiB", n.Name, n.MemoryGivenMib, n.MemoryLimitMib),
			"If they use that memory, the node swaps or kills a VM.", "Migrate or stop VMs, or raise the limit: clusterctl placement show")
	}
	if n.CpuLimit > 0 && n.CpusGiven > n.CpuLimit {
		add(Weak, "capacity", n.Name, fmt.Sprintf("the VMs on %s have %d vCPUs, and its limit is %d", n.Name, n.CpusGiven, n.CpuLimit),
			"Its VMs may wait for CPUs.", "Migrate or stop VMs, or raise the limit: clusterctl placement show")
	}
}
