package vm

import (
	"cmp"
	"fmt"
	"slices"

	"quorate/internal/catalog"
	"quorate/resources/vm/cpumodel"
	"quorate/resources/vm/vmsetting"
)

const (
	// dimmSlots is how often memory can be added between two starts. Each DIMM is a memory region of vhost-net, which allows 64
	// (max_mem_regions in drivers/vhost/vhost.c of Linux).
	dimmSlots = 32
	// dimmStepMiB is the smallest memory block of Linux on x86-64, which ignores a DIMM that is not made of whole blocks
	// (check_hotplug_memory_range in mm/memory_hotplug.c).
	dimmStepMiB = 128
)

// DIMM is memory that was added to a running VM.
type DIMM struct {
	Slot int   `yaml:"slot"`
	MiB  int64 `yaml:"mib"`
	// Address is the guest's physical address. QEMU chooses it; only Machine.Now returns it. With another address on the target, a
	// migration completes and the guest crashes.
	Address uint64 `yaml:"address,omitempty"`
}

func (d DIMM) id() string      { return fmt.Sprintf("dimm%d", d.Slot) }
func (d DIMM) backend() string { return d.id() + "-ram" }

// device returns the DIMM's -device option.
func (d DIMM) device() string {
	option := fmt.Sprintf("pc-dimm,id=%s,memdev=%s,slot=%d", d.id(), d.backend(), d.Slot)
	if d.Address != 0 {
		option += fmt.Sprintf(",addr=%d", d.Address)
	}
	return option
}

// bootMemoryMiB and bootCPUs are what the VM had when it booted.
func (s Settings) bootMemoryMiB() int64 {
	mib := s.MemoryMiB
	for _, d := range s.DIMMs {
		mib -= d.MiB
	}
	return mib
}

func (s Settings) bootCPUs() int { return s.CPUs - len(s.AddedCPUs) }

// possibleCPUs is the number of places for vCPUs, which the sockets share.
func (s Settings) possibleCPUs() int { return max(s.MaxCPUs, s.CPUs) }

// hasDIMMSlots reports whether the VM can get memory while it runs. QEMU refuses slots if there is no address space for them.
func (s Settings) hasDIMMSlots() bool { return s.MaxMemoryMiB > s.bootMemoryMiB() }

// addressedMiB is the address space for the VM's memory. QEMU adds 1 GiB for each slot, for alignment (pc_get_device_memory_range in
// hw/i386/pc.c).
func (s Settings) addressedMiB() int64 {
	if s.hasDIMMSlots() {
		return s.MaxMemoryMiB + dimmSlots<<10
	}
	return s.MemoryMiB
}

// memoryOption returns the value of -m.
func (s Settings) memoryOption() string {
	if s.hasDIMMSlots() {
		return fmt.Sprintf("size=%dM,slots=%d,maxmem=%dM", s.bootMemoryMiB(), dimmSlots, s.MaxMemoryMiB)
	}
	return fmt.Sprintf("size=%dM", s.MemoryMiB)
}

func (s Settings) coresPerSocket() int { return s.possibleCPUs() / cmp.Or(s.Sockets, 1) }

// processors returns the value of -smp.
func (s Settings) processors() string {
	option := fmt.Sprintf("cpus=%d", s.bootCPUs())
	if s.MaxCPUs != 0 {
		option += fmt.Sprintf(",maxcpus=%d", s.MaxCPUs)
	} else if s.Sockets == 0 {
		return option
	}
	return option + fmt.Sprintf(",sockets=%d,cores=%d,threads=1", cmp.Or(s.Sockets, 1), s.coresPerSocket())
}

func cpuID(index int) string { return fmt.Sprintf("cpu%d", index) }

// cpuDevice returns the -device option of the vCPU with this index. The features in -cpu apply to it too.
func (s Settings) cpuDevice(index int, accel Accel) string {
	driver, cores := cpumodel.Guest{Model: s.CPUModel, KVM: accel == AccelKVM}.Driver(), s.coresPerSocket()
	return fmt.Sprintf("%s,id=%s,socket-id=%d,core-id=%d,thread-id=0", driver, cpuID(index), index/cores, index%cores)
}

// addedArgs returns the options for the vCPUs and the memory that were added since the VM booted.
func (s Settings) addedArgs(accel Accel) (a []string) {
	for _, index := range s.AddedCPUs {
		a = append(a, "-device", s.cpuDevice(index, accel))
	}
	for _, d := range s.DIMMs {
		a = append(a, "-object", fmt.Sprintf("memory-backend-ram,id=%s,size=%dM", d.backend(), d.MiB), "-device", d.device())
	}
	return a
}

// validateCapacity returns the errors in the limits for vCPUs and memory, and in what was added within them.
func (s Settings) validateCapacity() (faults []error) {
	fault := func(err error) { faults = append(faults, err) }
	if s.MaxCPUs > 0 && s.MaxCPUs < s.CPUs {
		fault(catalog.CPUsAboveMaximum.Err(s.CPUs, s.MaxCPUs))
	}
	if s.MaxMemoryMiB > 0 && s.MaxMemoryMiB < s.MemoryMiB {
		fault(catalog.MemoryAboveMaximum.Err(s.MemoryMiB, s.MaxMemoryMiB))
	}
	if len(s.AddedCPUs) > 0 && (s.bootCPUs() < 1 || slices.Min(s.AddedCPUs) < s.bootCPUs() || slices.Max(s.AddedCPUs) >= s.MaxCPUs) {
		fault(catalog.AddedCPUsUnfit.Err(s.AddedCPUs))
	}
	misfit := func(d DIMM) bool {
		return d.Slot < 0 || d.Slot >= dimmSlots || d.MiB < 1 || d.MiB > vmsetting.MaxMemoryMiB
	}
	if len(s.DIMMs) > 0 && (slices.ContainsFunc(s.DIMMs, misfit) || s.bootMemoryMiB() < vmsetting.MinMemoryMiB || !s.hasDIMMSlots()) {
		fault(catalog.DimmsUnfit.Err())
	}
	return faults
}

// WhyNotCPUs returns why a VM that runs with these settings cannot get that number of vCPUs before its next start, or "".
func (s Settings) WhyNotCPUs(cpus int) string {
	switch {
	case cpus < s.CPUs:
		return "vCPUs cannot be removed while it runs"
	case cpus == s.CPUs:
	case s.MaxCPUs == 0:
		return "it was started without --max-cpus"
	case cpus > s.MaxCPUs:
		return fmt.Sprintf("it was started with a limit of %d vCPUs", s.MaxCPUs)
	}
	return ""
}

// WhyNotMemory is like WhyNotCPUs, for the memory.
func (s Settings) WhyNotMemory(mib int64) string {
	switch more := mib - s.MemoryMiB; {
	case more < 0:
		return "memory cannot be removed while it runs"
	case more == 0:
	case s.MaxMemoryMiB == 0:
		return "it was started without --max-memory"
	case mib > s.MaxMemoryMiB:
		return fmt.Sprintf("it was started with a limit of %d MiB", s.MaxMemoryMiB)
	case more%dimmStepMiB != 0:
		return fmt.Sprintf("memory is added in steps of %d MiB, not %d MiB", dimmStepMiB, more)
	case len(s.DIMMs) >= dimmSlots:
		return fmt.Sprintf("all its %d slots for more memory are taken", dimmSlots)
	}
	return ""
}
