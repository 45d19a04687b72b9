package agent

import (
	"context"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/resources/vm"
)

// StartProblems lists what a node lacks to start a VM: from the saved state that the parameter by describes,
// or from the VM's disks if by is nil. Free memory is not checked, because the VM may still be running.
func (a *Agent) StartProblems(ctx context.Context, p vm.Place, by *pb.SavedBy, node uint64) (problems []message.Text, err error) {
	needs := migration.Needs{Name: p.Name, CPUModel: p.CPUModel, MachineType: p.MachineType, Networks: NetworksOf(p.Settings)}
	if needs.CPUModel == vm.ClusterCPU {
		needs.CPUModel = ""
	}
	there, err := a.FactsAt(ctx, node, &apipb.MigrationFactsRequest{Networks: needs.Networks, CpuModel: needs.CPUModel, Files: p.Files()})
	if err != nil {
		return nil, err
	}
	for _, path := range p.Files() {
		if there.Files[path] < 0 {
			problems = append(problems, catalog.NeedsMissingFile.With(path, there.Name))
		}
	}
	from := factsOf(there)
	if by != nil {
		from = factsOfSave(by)
	}
	return append(problems, faults(migration.Check(needs, from, factsOf(there)))...), nil
}
