package api

import (
	"errors"
	"maps"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/choice"
	"quorate/internal/vmsetting"
	"quorate/resources/vm"
)

// hardwareOf converts the hardware settings of a new VM. Older nodes can run only VMs without such settings.
func hardwareOf(r *apipb.VmHardware, s *pb.State) (vm.Hardware, error) {
	if err := cluster.Has(s, cluster.MachineFormat); err != nil {
		if r == nil || proto.Size(r) == 0 {
			return vm.Hardware{Legacy: true}, nil
		}
		return vm.Hardware{}, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	requested := vmsetting.Read(r)
	if err := cluster.Has(s, requested.Since()); err != nil {
		return vm.Hardware{}, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if err := cluster.CheckTags(r.GetTags()...); err != nil {
		return vm.Hardware{}, connect.NewError(connect.CodeInvalidArgument, err)
	}
	var secureBoot, tpm *bool
	if r != nil {
		secureBoot, tpm = r.SecureBoot, r.Tpm
	}
	return vm.Hardware{
		OS: r.GetOs(), Firmware: r.GetFirmware(), SecureBoot: secureBoot, TPM: tpm, Clock: r.GetClock(), Sockets: int(r.GetSockets()),
		DiskBus: r.GetDiskBus(), CardModel: r.GetCardModel(), Boot: r.GetBoot(), OnShutdown: r.GetOnShutdown(), Description: r.GetDescription(),
		Tags: r.GetTags(), MaxMemoryMiB: r.GetMaxMemoryMib(), MaxCPUs: int(r.GetMaxCpus()), Requested: requested,
		NewDevices: cluster.FormatOf(s) >= cluster.DevicesFormat, Serials: cluster.FormatOf(s) >= cluster.SerialFormat,
	}, nil
}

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
	return checkEmulated(s, vm.Settings{Firmware: firmware, SecureBoot: r.GetSecureBoot(), TPM: r.GetTpm()}.Emulated())
}

// checkEmulated refuses hardware that some node cannot emulate, because a VM may have to start on any node.
func checkEmulated(s *pb.State, needs []string) error {
	g := &pb.Group{Cards: &pb.Cards{Hardware: needs}}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if lacks := cluster.DevicesLacking(s, g, s.Nodes[id]); lacks != "" {
			return connect.NewError(connect.CodeFailedPrecondition, errors.New(lacks))
		}
	}
	return nil
}
