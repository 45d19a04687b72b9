package cluster

import (
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/migration"
)

// Until the upgrade is complete, a node may run a version that neither starts these models nor considers them in Apply.
func TestRecentCPUModelsWaitForTheirFormat(t *testing.T) {
	for _, model := range recentModels {
		for _, format := range []uint32{recentModelsFormat - 1, recentModelsFormat} {
			chosen := false
			for _, vendor := range []string{"GenuineIntel", "AuthenticAMD"} {
				facts := &pb.NodeFacts{Accelerator: "kvm", CpuVendor: vendor, CpuModels: []*pb.CpuModel{{Name: "x86-64-v2"}, {Name: model}}}
				s := &pb.State{Cluster: &pb.Cluster{CpuModel: migration.AutoModel, Format: format}, Nodes: map[uint64]*pb.Node{1: {Facts: facts}}}
				chosen = chosen || CPUModelOf(s) == model
			}
			lacking := &pb.Node{Facts: &pb.NodeFacts{CpuModels: []*pb.CpuModel{{Name: model, Missing: []string{"avx2"}}}}}
			refused := cannotRun(&pb.Group{Status: &pb.GroupStatus{CpuModel: model}}, lacking, format) != ""
			if want := format == recentModelsFormat; chosen != want || refused != want {
				t.Errorf("%s in format %d: chosen = %v, refused on a node that lacks it = %v; want both %v", model, format, chosen, refused, want)
			}
		}
	}
}
