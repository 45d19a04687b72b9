package vmsetting

// The values of the settings are here, because clusterctl checks and completes them on systems where package vm does not build.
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
