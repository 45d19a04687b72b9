// Package vmwords lists the values of a VM's settings. It has no dependencies, so that clusterctl can check and complete them on
// systems where package vm does not build.
package vmwords

// The first value of each list is the default of an empty setting.
var (
	Systems      = []string{"linux", "windows", "other"}
	Firmwares    = []string{BIOS, UEFI}
	Clocks       = []string{"utc", LocalClock}
	DiskBuses    = []string{VirtIO, SCSI, SATA}
	CardModels   = []string{VirtIO, E1000E}
	BootOrders   = []string{"disk", BootCD, BootNetwork}
	ShutdownActs = []string{"restart", StayOff}
	FreezeModes  = []string{"auto", FreezeAlways, FreezeNever}
)

// Values that code refers to.
const (
	BIOS         = "bios"
	UEFI         = "uefi"
	LocalClock   = "local"
	VirtIO       = "virtio"
	SCSI         = "scsi"
	SATA         = "sata"
	E1000E       = "e1000e"
	BootCD       = "cd"
	BootNetwork  = "network"
	StayOff      = "stay-off"
	FreezeAlways = "always"
	FreezeNever  = "never"
)
