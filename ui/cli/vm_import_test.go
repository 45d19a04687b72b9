package cli

import (
	"errors"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// importFromAppliance answers for shop.ova and full.ova, which have two VMs. The volume has no space for the second VM of full.ova.
func importFromAppliance(r *apipb.VmImportRequest) (*connect.Response[apipb.VmImportResponse], error) {
	res := &apipb.VmImportResponse{ApplianceVms: []string{"front", "database"}}
	switch {
	case !slices.Contains(res.ApplianceVms, r.Vm):
		res.Needs = []string{"choose a VM"}
		return connect.NewResponse(res), nil
	case r.Files[0] == "full.ova" && r.Vm == "database" && !r.Check:
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("Volume1 is full"))
	}
	res.Name = r.Vm
	res.Volume = "Volume1"
	res.Folder = "/ClusterStorage/Volume1/" + r.Vm
	res.MemoryMib = 1024
	res.Cpus = 1
	res.Firmware, res.Clock = "bios", r.Hardware.GetClock()
	return connect.NewResponse(res), nil
}
