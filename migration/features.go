package migration

import (
	"slices"
	"strings"
)

// uncheckedProperties are CPU model properties that are never reported as missing. They affect how QEMU
// implements the CPU, or are available only on request, so a node does not list them among its features. QEMU
// itself rejects those that it does not support.
var uncheckedProperties = []string{
	"check", "cpuid-0xb", "enforce", "fill-mtrr-mask", "full-cpuid-auto-level", "host-cache-info", "host-phys-bits", "hypervisor", "invtsc",
	"kvm", "kvm-hint-dedicated", "kvm-pv-enforce-cpuid", "l3-cache", "legacy-cache", "lmce", "migratable", "pmu", "start-powered-off",
	"tcg-cpuid", "topoext", "vmware-cpuid-freq",
}

// lacksFeature reports whether a node is known not to have a feature. Hyper-V's features (hv-…) come
// from KVM and not from the CPU.
func (p Processor) lacksFeature(name string) bool {
	switch {
	case slices.Contains(uncheckedProperties, name), strings.HasPrefix(name, "hv-"), strings.HasPrefix(name, "x-"):
		return false
	case p.Features != nil:
		return !slices.Contains(p.Features, name)
	}
	return p.Guards != nil && slices.Contains(Guards(), name) && !slices.Contains(p.Guards, name)
}

// guards are the features that a guest's kernel needs to defend itself efficiently against
// CPU flaws, and pages of 1 GiB, by vendor. QEMU's models do not have all of them. They come
// from "Important CPU features for Intel x86 hosts" and "Important CPU features for AMD x86 hosts"
// in QEMU's "Recommendations for KVM CPU model configuration on x86 hosts", without those that only
// report the absence of a flaw: a VM with such a feature could not migrate to any node with
// the flaw.
var guards = map[string][]string{
	intel: {"pcid", "spec-ctrl", "stibp", "ssbd", "md-clear", "pdpe1gb"},
	amd:   {"ibpb", "stibp", "amd-ssbd", "virt-ssbd", "pdpe1gb"},
}

// Guards returns the mitigation features of all vendors. Nodes report which of them they support.
func Guards() []string {
	out := slices.Concat(guards[intel], guards[amd])
	slices.Sort(out)
	return slices.Compact(out)
}
