package member

import (
	"context"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/checkpoint"
	"quorate/node/agent/survey"
	"quorate/resources/vm"
	"quorate/resources/vm/firmware"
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

// CertificatesOf returns the Secure Boot certificates of the VM in folder, or nil if it has no Secure Boot.
func (m *Member) CertificatesOf(ctx context.Context, folder string, s vm.Settings) *apipb.SecureBootCertificates {
	disk, has := s.Variables()
	if !has || !s.SecureBoot {
		return nil
	}
	var file []byte
	err := inFolder(ctx, func(ctx context.Context) error {
		cp, err := m.Agent.Checkpoints.Folders.Index(ctx, folder)
		if err == nil {
			file, err = checkpoint.DisksOf(folder, cp).ReadVariables(ctx, disk, cluster.PresentLayers(cp))
		}
		return err
	})
	if err != nil {
		return survey.DescribeCertificates(firmware.Certificates{}, err)
	}
	return survey.DescribeCertificates(firmware.CertificatesIn(file))
}
