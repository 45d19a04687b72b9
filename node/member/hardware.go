package member

import (
	"context"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// MachineTypeForNew returns the machine type of a new VM.
func (m *Member) MachineTypeForNew(ctx context.Context) string {
	name := m.Agent.Types.ForNew(ctx, m.Agent.Host.Program())
	m.DB.View(func(s *pb.State) { name = cluster.MachineTypeForNew(s, name) })
	return name
}
