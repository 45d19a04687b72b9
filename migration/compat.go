package migration

import (
	"fmt"
	"slices"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Severity distinguishes errors, which prevent a migration, from warnings.
type Severity int

// The severities.
const (
	Warning Severity = iota
	Fault
)

// Finding is a difference between two nodes that affects a migration.
type Finding struct {
	Severity Severity
	// What is the subject: processor, memory, volume, network, file, qemu or machine.
	What string
	// Text describes the problem and a solution.
	Text string
	// CodedText is Text with its code.
	CodedText message.Text
}

// Needs describes a VM's requirements on its target node.
type Needs struct {
	Name        string
	MemoryMiB   int64
	CPUModel    string // the CPU model that the VM was started with
	MachineType string
	Volume      string
	// DiskVolumes are the volumes of the disks outside the VM's directory.
	DiskVolumes []string
	Networks    []string
	// Files are the files outside the VM's directory that QEMU opens, such as an ISO image.
	Files []string
	// Medium is the entry of Files that is in the VM's CD drive.
	Medium string
}

// NodeFacts describes a node.
type NodeFacts struct {
	Name string
	// CPUVendor, CPUFamily and CPUModelNumber are as in /proc/cpuinfo.
	CPUVendor                 string
	CPUFamily, CPUModelNumber int
	KVM                       bool
	FreeMemoryMiB             int64
	// QEMU is the QEMU version: major, minor and micro.
	QEMU         [3]int
	MachineTypes []string
	Volumes      []string
	Networks     []string
	// NetworkNotes are the problems with networks, by their names.
	NetworkNotes map[string]string
	// Files are the sizes of the VM's files, in bytes, -1 for a missing one. It is empty if an
	// older version of the node does not report them.
	Files map[string]int64
	// CPU is the node's report on the VM's CPU model; nil if an older version does not report it.
	CPU *CPUVerdict
}

// CPUVerdict is a node's report on whether it supports a CPU model.
type CPUVerdict struct {
	Known   bool     // its QEMU knows the model
	Missing []string // features that the node lacks
	// Features lists all features that the node supports. It is set only for the models host and max.
	Features []string
}

// Check returns everything that affects a migration from one node to another, errors first.
func Check(m Needs, from, to NodeFacts) []Finding {
	var all []Finding
	add := func(s Severity, what string, text message.Text) {
		all = append(all, Finding{Severity: s, What: what, Text: text.String(), CodedText: text})
	}
	if from.KVM != to.KVM {
		add(Fault, "processor", catalog.AcceleratorsDiffer.With(from.Name, accelName(from), to.Name, accelName(to)))
	}
	checkCPU(m, from, to, add)
	if to.FreeMemoryMiB < m.MemoryMiB {
		add(Fault, "memory", catalog.TargetMemoryShort.With(m.Name, m.MemoryMiB, to.Name, to.FreeMemoryMiB))
	}
	if m.Volume != "" && !slices.Contains(to.Volumes, m.Volume) {
		add(Fault, "volume", catalog.TargetVolumeUnmounted.With(m.Name, m.Volume, to.Name))
	}
	for _, volume := range m.DiskVolumes {
		if volume != m.Volume && !slices.Contains(to.Volumes, volume) {
			add(Fault, "volume", catalog.TargetDiskVolumeUnmounted.With(m.Name, volume, to.Name))
		}
	}
	for _, n := range m.Networks {
		why := to.NetworkNotes[n]
		switch {
		case !slices.Contains(to.Networks, n) && why != "":
			add(Fault, "network", catalog.TargetNetworkFault.With(m.Name, n, why))
		case !slices.Contains(to.Networks, n):
			add(Fault, "network", catalog.TargetLacksNetwork.With(m.Name, n, to.Name))
		case why != "":
			add(Warning, "network", catalog.TargetNetworkFault.With(m.Name, n, why))
		}
	}
	for _, f := range m.Files {
		has, known := to.Files[f]
		switch had := from.Files[f]; {
		case known && has < 0:
			eject := message.Text{}
			if f == m.Medium {
				eject = catalog.EjectAdvice.With(m.Name)
			}
			add(Fault, "file", catalog.TargetLacksFile.With(m.Name, f, to.Name, eject))
		case known && had >= 0 && has != had:
			add(Fault, "file", catalog.TargetFileDiffers.With(m.Name, f, to.Name, has, had, from.Name))
		}
	}
	if !slices.Contains(to.MachineTypes, m.MachineType) {
		add(Fault, "machine", catalog.TargetLacksMachineType.With(m.Name, m.MachineType, to.Name))
	}
	if slices.Compare(to.QEMU[:], from.QEMU[:]) < 0 {
		add(Warning, "qemu", catalog.TargetQEMUOlder.With(to.Name, dotted(to.QEMU), dotted(from.QEMU), from.Name))
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return int(b.Severity) - int(a.Severity) })
	return all
}

// checkCPU checks whether the target supports the CPU with which the VM was started.
func checkCPU(m Needs, from, to NodeFacts, add func(s Severity, what string, text message.Text)) {
	base := BaseOf(m.CPUModel)
	own := base == HostModel || base == MaxModel
	kvm := from.KVM && to.KVM
	lacks := ""
	if to.CPU != nil && from.CPU != nil {
		lacks = Some(without(to.CPU.Missing, from.CPU.Missing)) // the VM never had features that the source also lacks
		if own {
			lacks = Some(without(from.CPU.Features, to.CPU.Features))
		}
	}
	switch {
	case from.KVM != to.KVM: // this was reported already
	case kvm && from.CPUVendor != to.CPUVendor:
		add(Fault, "processor", catalog.CPUVendorsDiffer.With(from.Name, from.CPUVendor, to.Name, to.CPUVendor))
	case kvm && own && (from.CPUFamily != to.CPUFamily || from.CPUModelNumber != to.CPUModelNumber):
		add(Fault, "processor",
			catalog.HostCPUsDiffer.With(m.Name, from.Name, from.CPUFamily, from.CPUModelNumber, to.Name, to.CPUFamily, to.CPUModelNumber))
	case own && lacks != "":
		add(Fault, "processor", catalog.HostCPUFeaturesLacking.With(m.Name, from.Name, to.Name, lacks))
	case own:
	case to.CPU == nil && kvm && from.CPUFamily != to.CPUFamily:
		add(Warning, "processor", catalog.CPUFamiliesDiffer.With(from.Name, from.CPUFamily, to.Name, to.CPUFamily, m.CPUModel))
	case to.CPU == nil:
	case !to.CPU.Known:
		add(Fault, "processor", catalog.TargetLacksCPUModel.With(m.Name, m.CPUModel, to.Name))
	case lacks != "":
		add(Fault, "processor", catalog.TargetLacksCPUFeatures.With(m.Name, m.CPUModel, to.Name, lacks))
	}
}

// without returns the elements of all that are not in some.
func without(all, some []string) (out []string) {
	for _, s := range all {
		if !slices.Contains(some, s) {
			out = append(out, s)
		}
	}
	return out
}

func accelName(n NodeFacts) string {
	if n.KVM {
		return "KVM"
	}
	return "TCG"
}

func dotted(v [3]int) string { return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2]) }
