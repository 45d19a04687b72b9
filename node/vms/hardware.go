package vms

import (
	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/input/choice"
	"quorate/node/provision/provisioner"
	"quorate/resources/vm"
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

// checkHardwareChange refuses a change of the hardware, which may be nil, that some node would not understand or cannot
// emulate.
func checkHardwareChange(s *pb.State, r *apipb.VmSetHardware) error {
	if r == nil {
		return nil
	}
	if err := cluster.Has(s, cluster.DevicesFormat); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	firmware, _ := choice.Among(r.GetFirmware(), vm.Firmwares)
	return provisioner.CheckEmulated(s, vm.Settings{Firmware: firmware, SecureBoot: r.GetSecureBoot(), TPM: r.GetTpm()}.Emulated())
}
