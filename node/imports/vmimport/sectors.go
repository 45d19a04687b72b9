package vmimport

import (
	"fmt"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
	"quorate/resources/vm/qemuimg"
)

// keepSectors gives the disks the sector sizes of their images, and returns what that changes or what cannot be kept.
func keepSectors(view func(func(*pb.State)), s *vm.Settings, images []vm.Image) (left []string, err error) {
	var tooEarly error
	view(func(st *pb.State) { tooEarly = cluster.Has(st, cluster.VHDXFormat) })
	for at, img := range images {
		switch sectors := img.Summarize().Sectors; {
		case sectors.Physical == vm.SmallSector:
		case tooEarly == nil:
			left = append(left, setSectors(s, at, sectors)...)
		case sectors.Logical == vm.LargeSector:
			return nil, rpcerr.Refused(catalog.LargeSectorsTooEarly.Err(img.Name, tooEarly))
		default:
			left = append(left, fmt.Sprintf("the physical sectors of %d bytes of %s: disks have 512 until `clusterctl cluster upgrade`",
				sectors.Physical, img.Name))
		}
	}
	return left, nil
}

func setSectors(s *vm.Settings, at int, sectors qemuimg.Sectors) (left []string) {
	d := &s.Disks[at]
	d.PhysicalSectorSize = sectors.Physical
	if sectors.Logical == vm.SmallSector {
		return nil
	}
	d.LogicalSectorSize = sectors.Logical
	if d.Bus == vm.SATA {
		d.Slot = s.FreeSlot(vm.SCSI)
		d.Bus = vm.SCSI
		left = append(left, fmt.Sprintf("the controller of disk %d: SATA has no logical sectors of 4096 bytes, so it is on virtio SCSI, "+
			"for which Windows needs a driver", at+1))
	}
	if at == 0 && s.Firmware != vm.UEFI { // scsi_drive_setup in src/hw/blockcmd.c of SeaBIOS
		left = append(left, "the boot from disk 1: a BIOS cannot read its logical sectors of 4096 bytes")
	}
	return left
}
