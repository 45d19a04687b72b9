package vms

import (
	"context"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/input/choice"
	"quorate/node/agent/checkpoint"
	"quorate/node/agent/survey"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
	"quorate/resources/vm"
	"quorate/resources/vm/firmware"
	"quorate/resources/vm/vmsetting"
)

// needsStoppedVM reports whether a change of settings, which may be nil, is one for a VM that is off.
func needsStoppedVM(r *apipb.VmSet) bool {
	for key := range vmsetting.Read(r) {
		if setting, _ := vmsetting.ByKey(key); setting.Applies == vmsetting.WhileOff {
			return true
		}
	}
	return r.GetHardware().GetUpdateCertificates()
}

// checkHardwareChange refuses a change of the hardware, which may be nil, that some node cannot emulate.
func checkHardwareChange(s *pb.State, r *apipb.VmSetHardware) error {
	if r == nil {
		return nil
	}
	firmware, _ := choice.Among(r.GetFirmware(), vm.Firmwares)
	return provisioner.CheckEmulated(s, vm.Settings{Firmware: firmware, SecureBoot: r.GetSecureBoot(), TPM: r.GetTpm()}.Emulated())
}

// certificatesOf returns the Secure Boot certificates of the VM in folder, or nil if it has no Secure Boot.
func certificatesOf(ctx context.Context, m *member.Member, folder string, s vm.Settings) *apipb.SecureBootCertificates {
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
