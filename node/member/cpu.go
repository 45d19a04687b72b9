package member

import (
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// CpuInfo returns the CPU model that VMs get, and which nodes support it.
func (m *Member) CpuInfo() (out *apipb.ClusterCpuResponse) {
	m.DB.View(func(s *pb.State) { out = answer.CPU(s) })
	return out
}
