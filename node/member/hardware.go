package member

import (
	"context"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// MachineTypeForNew returns the machine type of a new VM.
func (m *Member) MachineTypeForNew(ctx context.Context) string {
	name := m.Agent.Types.ForNew(ctx, m.Agent.Host.Program())
	m.DB.View(func(s *pb.State) { name = cluster.MachineTypeForNew(s, name) })
	return name
}

// WithNewDevices adds the devices and the stop timeout of a new VM to its settings, as far as all nodes know them.
func (m *Member) WithNewDevices(settings vm.Settings) vm.Settings {
	m.DB.View(func(s *pb.State) {
		if cluster.FormatOf(s) >= cluster.DevicesFormat {
			settings = settings.WithNewDevices().WithNewStopTime()
		}
		if cluster.FormatOf(s) >= cluster.SerialFormat {
			settings = settings.WithSerials()
		}
	})
	return settings
}
