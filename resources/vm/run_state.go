package vm

import (
	"slices"
	"strings"
)

// runState is what only a running or saved VM has. It travels with the VM's settings in its record, in migrations and in saved states, so
// that the VM keeps its devices. A settings file cannot set it.
//
// Settings has a field of the same name for each of these, because its fields and its flat encoding are released.
type runState struct {
	// DIMMs and AddedCPUs are the part of MemoryMiB, and the indexes of those of its CPUs, that the VM got after it booted.
	DIMMs     []DIMM
	AddedCPUs []int
	// CPUFrom is cluster if the VM was started with the cluster's CPU model.
	CPUFrom string
	// GuestAgent gives the VM a port for QEMU's guest agent.
	GuestAgent bool
	// CDDrive gives the VM a CD drive, even without an ISO image.
	CDDrive bool
	// VHost makes the NICs offer only the features that the kernel supports (vhost), and gives the vCPUs the address bits that the
	// memory needs, on every node.
	VHost bool
	// SCSIDrive puts the first (1) or second (2) CD drive on the SCSI bus instead of SATA.
	SCSIDrive int
	// FixedAddressBits makes the vCPUs ignore that the machine type asks for the host's physical address width.
	FixedAddressBits bool
	// IOPorts are the PCI slots whose root ports have an I/O window.
	IOPorts []int
	// Revision is the revision of the hardware with which the VM has booted.
	Revision int
	// Overlays has for the path of each disk the files of checkpoints above it, the lowest first.
	Overlays map[string][]string
}

// withRunState returns the settings with another state.
func (s Settings) withRunState(r runState) Settings {
	s.DIMMs = r.DIMMs
	s.AddedCPUs = r.AddedCPUs
	s.CPUFrom = r.CPUFrom
	s.GuestAgent = r.GuestAgent
	s.CDDrive = r.CDDrive
	s.VHost = r.VHost
	s.SCSIDrive = r.SCSIDrive
	s.FixedAddressBits = r.FixedAddressBits
	s.IOPorts = r.IOPorts
	s.Revision = r.Revision
	s.Overlays = r.Overlays
	return s
}

// ForBoot returns the settings with the hardware that is chosen each time the VM boots. The running VM keeps it in its record, so
// it stays the same when the VM migrates, or resumes from a saved state or a checkpoint.
func (s Settings) ForBoot() Settings {
	return s.withRunState(runState{
		CPUFrom:    s.CPUFrom,
		Overlays:   s.Overlays,
		GuestAgent: true,
		CDDrive:    true,
		VHost:      true,
		Revision:   newestRevision,
		IOPorts:    s.chooseIOPorts(),
		SCSIDrive:  s.chooseSCSIDrive(),
		// Red Hat's machine types switch host-phys-bits on.
		FixedAddressBits: strings.Contains(s.MachineType, "-rhel"),
	})
}

// chooseSCSIDrive returns the CD drive with cloud-init's ISO image if that belongs on the SCSI bus, or 0. The kernels of some cloud images,
// such as Debian 12's genericcloud, have no AHCI driver and would not find it on SATA. Windows has no driver for virtio-scsi, and another
// guest that boots from SATA may have none either.
func (s Settings) chooseSCSIDrive() int {
	if s.OS == "windows" || len(s.Disks) > 0 && s.Disks[0].bus() == SATA {
		return 0
	}
	return 1 + slices.Index([]string{s.ISO, s.Drivers}, seedFile)
}
