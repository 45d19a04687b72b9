package migration

import (
	"fmt"
	"slices"

	"quorate/internal/shell"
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
	add := func(s Severity, what, format string, args ...any) {
		all = append(all, Finding{s, what, fmt.Sprintf(format, args...)})
	}
	if from.KVM != to.KVM {
		add(Fault, "processor", "%s runs VMs on %s and %s on %s; a running VM cannot migrate between them",
			from.Name, accelName(from), to.Name, accelName(to))
	}
	checkCPU(m, from, to, add)
	if to.FreeMemoryMiB < m.MemoryMiB {
		add(Fault, "memory", "%s needs %d MiB, but %s has %d MiB free; free some memory or choose another node",
			m.Name, m.MemoryMiB, to.Name, to.FreeMemoryMiB)
	}
	if m.Volume != "" && !slices.Contains(to.Volumes, m.Volume) {
		add(Fault, "volume", "%s is on %s, which is not mounted on %s", m.Name, m.Volume, to.Name)
	}
	for _, volume := range m.DiskVolumes {
		if volume != m.Volume && !slices.Contains(to.Volumes, volume) {
			add(Fault, "volume", "%s has a disk on %s, which is not mounted on %s", m.Name, volume, to.Name)
		}
	}
	for _, n := range m.Networks {
		why := to.NetworkNotes[n]
		switch {
		case !slices.Contains(to.Networks, n) && why != "":
			add(Fault, "network", "%s uses the network %q, but %s", m.Name, n, why)
		case !slices.Contains(to.Networks, n):
			add(Fault, "network", "%s uses the network %q, which %s does not have", m.Name, n, to.Name)
		case why != "":
			add(Warning, "network", "%s uses the network %q, but %s", m.Name, n, why)
		}
	}
	for _, f := range m.Files {
		has, known := to.Files[f]
		switch had := from.Files[f]; {
		case known && has < 0:
			eject := ""
			if f == m.Medium {
				eject = fmt.Sprintf(", or remove it from the drive: `clusterctl vm eject %s`", shell.Quote(m.Name))
			}
			add(Fault, "file", "%s uses %s, which %s does not have; copy it there with the same name%s", m.Name, f, to.Name, eject)
		case known && had >= 0 && has != had:
			add(Fault, "file", "%s uses %s, but on %s this is a different file, with %d bytes instead of %d; copy it there from %s",
				m.Name, f, to.Name, has, had, from.Name)
		}
	}
	if !slices.Contains(to.MachineTypes, m.MachineType) {
		add(Fault, "machine", "%s has the machine type %s, which the QEMU of %s does not support; upgrade QEMU there",
			m.Name, m.MachineType, to.Name)
	}
	if slices.Compare(to.QEMU[:], from.QEMU[:]) < 0 {
		add(Warning, "qemu", "%s has QEMU %s, older than %s on %s; the migration may fail, and the VM then stays where it is",
			to.Name, dotted(to.QEMU), dotted(from.QEMU), from.Name)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return int(b.Severity) - int(a.Severity) })
	return all
}

// checkCPU checks whether the target supports the CPU with which the VM was started.
func checkCPU(m Needs, from, to NodeFacts, add func(Severity, string, string, ...any)) {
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
		add(Fault, "processor", "%s has a CPU from %s and %s has one from %s; a running VM cannot migrate between them",
			from.Name, from.CPUVendor, to.Name, to.CPUVendor)
	case kvm && own && (from.CPUFamily != to.CPUFamily || from.CPUModelNumber != to.CPUModelNumber):
		add(Fault, "processor", "%s uses the host CPU of %s (family %d, model %d), but %s has family %d, model %d; "+
			"set a CPU model that both support (`clusterctl cluster cpu show`), then stop and start the VM",
			m.Name, from.Name, from.CPUFamily, from.CPUModelNumber, to.Name, to.CPUFamily, to.CPUModelNumber)
	case own && lacks != "":
		add(Fault, "processor", "%s uses the host CPU of %s, but %s lacks %s; "+
			"set a CPU model that both support (`clusterctl cluster cpu show`), then stop and start the VM", m.Name, from.Name, to.Name, lacks)
	case own:
	case to.CPU == nil && kvm && from.CPUFamily != to.CPUFamily:
		add(Warning, "processor", "%s has a CPU of family %d and %s of family %d; both must support the VM's model %s",
			from.Name, from.CPUFamily, to.Name, to.CPUFamily, m.CPUModel)
	case to.CPU == nil:
	case !to.CPU.Known:
		add(Fault, "processor", "%s was started with the CPU model %s, which the QEMU of %s does not know; "+
			"upgrade QEMU there, or choose another node", m.Name, m.CPUModel, to.Name)
	case lacks != "":
		add(Fault, "processor", "%s was started with the CPU model %s, but %s lacks %s; choose another node, or set a model that all nodes "+
			"support (`clusterctl cluster cpu set auto`), then stop and start the VM", m.Name, m.CPUModel, to.Name, lacks)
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
