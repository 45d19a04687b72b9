package answer

import (
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// CPUModels converts a node's CPU models to their API form, for another node.
func CPUModels(models []*pb.CpuModel) (out []*apipb.CpuModel) {
	for _, m := range models {
		out = append(out, &apipb.CpuModel{Name: m.Name, Missing: m.Missing})
	}
	return out
}
