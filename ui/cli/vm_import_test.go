package cli

import (
	"errors"
	"slices"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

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

func TestImportNetworkMayNameAVLAN(t *testing.T) {
	for flag, want := range map[string]*apipb.ImportNetwork{
		"LAN@020=a":  {From: "LAN", FromVlan: new(uint32(20)), Network: "a"},
		"x@5@0=a":    {From: "x@5", FromVlan: new(uint32(0)), Network: "a"},
		"LAN@home=a": {From: "LAN@home", Network: "a"},
	} {
		c := cmdVMImport{networks: []string{flag}}
		if err := c.chooseNetworks(); err != nil || !proto.Equal(c.req.Networks[0], want) {
			t.Errorf("--network %s = %v, %v; want %v", flag, c.req.Networks, err, want)
		}
	}
}
