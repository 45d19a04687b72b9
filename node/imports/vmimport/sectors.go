package vmimport

import (
	"fmt"

	"quorate/resources/vm"
	"quorate/resources/vm/qemuimg"
)

// keepSectors gives the disks the sector sizes of their images, and returns what that changes.
func keepSectors(s *vm.Settings, images []vm.Image) (left []string) {
	for at, img := range images {
		if sectors := img.Summarize().Sectors; sectors.Physical != vm.SmallSector {
			left = append(left, setSectors(s, at, sectors)...)
		}
	}
	return left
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
