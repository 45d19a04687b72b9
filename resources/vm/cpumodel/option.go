// Package cpumodel builds QEMU's option -cpu for a VM, and asks QEMU which CPU models it can provide on this node.
//
// It is called by resources/vm.
package cpumodel

import (
	"fmt"
	"strings"
)

// ownModels are Quorate's names for sets of features that QEMU has no name for.
var ownModels = map[string]string{
	// The second level of the x86-64 ABI, and AES.
	"x86-64-v2": "qemu64,+aes,+cx16,+lahf-lm,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3",
	// The third level, and AES.
	"x86-64-v3": "qemu64,+abm,+aes,+avx,+avx2,+bmi1,+bmi2,+cx16,+f16c,+fma,+lahf-lm,+movbe,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,+xsave",
	// QEMU's later Intel models need TSX, or at least taa-no, which KVM withholds if the host's kernel has switched TSX off
	// (kvm_get_arch_capabilities in arch/x86/kvm/x86.c). A guest without TSX does not need taa-no.
	"Icelake-Server-v5-noTSX": "Icelake-Server-v5,-taa-no",
	"SapphireRapids-noTSX":    "SapphireRapids-v2,-hle,-rtm,-tsx-ldtrk,-taa-no",
	"GraniteRapids-noTSX":     "GraniteRapids-v1,-hle,-rtm,-tsx-ldtrk,-taa-no",
}

// hyperV are the interfaces of Hyper-V that QEMU recommends for Windows, and that every supported
// kernel has (docs/system/i386/hyperv.rst of QEMU). Some exist only with KVM.
const hyperV = ",hv-relaxed,hv-vapic,hv-spinlocks=0x1fff,hv-vpindex,hv-runtime,hv-time,hv-synic,hv-stimer,hv-tlbflush,hv-ipi"

// nestedHyperV are the interfaces without which Hyper-V inside the guest, on which Windows' virtualization-based security
// rests, has no synthetic timers and must measure its clocks (the same document). hv-evmcs is left out, since it exists only on
// Intel's CPUs, and hv-reenlightenment, since it prevents most migrations.
const nestedHyperV = ",hv-stimer-direct,hv-frequencies"

// Guest has the settings on which the vCPUs of a VM depend.
type Guest struct {
	// Model is one of QEMU's models or of ours. It may be followed by features that are switched on or off.
	Model     string
	KVM       bool
	HyperV    bool
	MemoryMiB int64
	// Widen adds the physical address bits that the memory needs.
	Widen bool
	// FixedBits gives the vCPUs QEMU's usual number of physical address bits even if the machine type asks for the host's. Firmware
	// places devices at the top of the address space, which a host with fewer bits could not map after a migration.
	FixedBits bool
	// Tuned adds the features of tuning.
	Tuned bool
}

// Option returns the value of -cpu.
func (g Guest) Option() string {
	base, more, _ := strings.Cut(g.Model, ",")
	if model, ok := ownModels[base]; ok {
		base = model
	}
	ofHost := base == "host" || base == "max"
	if base == "host" && !g.KVM {
		base = "max" // QEMU supports host only with KVM
	}
	if g.Tuned {
		base += g.tuning() // before the model's own features, which take precedence
	}
	if more != "" {
		base += "," + more
	}
	if g.KVM && g.Widen && !strings.Contains(more, "phys-bits") {
		bits := addressBits(g.MemoryMiB)
		if bits == "" && g.FixedBits && !ofHost {
			bits = ",host-phys-bits=off"
		}
		base += bits
	}
	if g.KVM && g.HyperV {
		base += hyperV
		if g.Tuned {
			base += nestedHyperV
		}
	}
	return base
}

// tuning returns the features that QEMU's named models lack by default.
func (g Guest) tuning() (features string) {
	if g.KVM { // a vCPU that waits for a spinlock halts, and leaves its CPU to the holder (kvm_default_props in target/i386/kvm/kvm-cpu.c)
		features += ",kvm-pv-unhalt=on"
	}
	// OVMF maps the whole address space for system management mode. Without pages of 1 GiB, the tables for more than 40 bits do not
	// fit into the memory of that mode, and it hangs.
	if addressBits(g.MemoryMiB) != "" {
		features += ",pdpe1gb=on"
	}
	return features
}

// Driver returns the name of the vCPUs' device type (X86_CPU_TYPE_NAME in target/i386/cpu.h of QEMU).
func (g Guest) Driver() string {
	model, _, _ := strings.Cut(g.Option(), ",")
	return model + "-x86_64-cpu"
}

const (
	// usualBits is the number of physical address bits that QEMU gives a CPU by default.
	usualBits = 40
	// deviceMiB is the address space for devices above the memory.
	deviceMiB = 64 << 10
	// reservedMiB is where an AMD CPU has a gap in its memory, which ends at 1 TiB: QEMU
	// moves memory that would reach into the gap above 1 TiB.
	reservedMiB = 1012 << 10
)

// addressBits gives a CPU more physical address bits if the VM's memory needs them: as
// many as necessary and not as many as the host has, so that they are the same on every node that
// can run the VM. A VM that an earlier version started keeps its number of bits, because
// the running guest has placed its devices accordingly.
func addressBits(memoryMiB int64) string {
	if memoryMiB+deviceMiB <= reservedMiB {
		return ""
	}
	limit := usualBits
	for ; 1<<(limit-20) < 1<<20+memoryMiB+deviceMiB; limit++ {
	}
	return fmt.Sprintf(",host-phys-bits=on,host-phys-bits-limit=%d", limit)
}
