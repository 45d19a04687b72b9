package changes

import (
	"context"
	"slices"
	"strings"

	"quorate/resources/vm"
)

// Growth returns the memory and the vCPUs that a VM which runs with these settings has right after the change.
func (c Set) Growth(running vm.Settings) (memoryMiB int64, cpus int) {
	memoryMiB, cpus = running.MemoryMiB, running.CPUs
	if c.MemoryMiB != nil && running.WhyNotMemory(*c.MemoryMiB) == "" {
		memoryMiB = *c.MemoryMiB
	}
	if c.CPUs != nil && running.WhyNotCPUs(*c.CPUs) == "" {
		cpus = *c.CPUs
	}
	return memoryMiB, cpus
}

// grow adds the memory and the vCPUs that the change names to a running VM. It does so even if the settings file already had them, so
// that the same command completes an interrupted one.
func (c Set) grow(ctx context.Context, m *vm.Machine) (why string) {
	var reasons []string
	if c.MemoryMiB != nil {
		reasons = append(reasons, m.AddMemory(ctx, *c.MemoryMiB))
	}
	if c.CPUs != nil {
		reasons = append(reasons, m.AddCPUs(ctx, *c.CPUs))
	}
	return strings.Join(slices.Compact(slices.DeleteFunc(reasons, func(why string) bool { return why == "" })), ", and ")
}
