package vm

import (
	"context"
	"fmt"

	"quorate/resources/vm/cpumodel"
)

// ClusterCPU is the CPUModel of a VM that uses the cluster's CPU model, which is filled in before the VM is
// started.
const ClusterCPU = "cluster"

// Processor describes the CPU models that VMs can use on this node.
type Processor struct {
	// Models has, for each model, the features that are missing on this node.
	Models map[string][]string
	// Features are all available features.
	Features []string
}

// Processor queries the CPU models by starting a QEMU without a guest.
func (h *Host) Processor(ctx context.Context) (Processor, error) {
	acc, err := h.Probe(ctx)
	if err != nil {
		return Processor{}, err
	}
	p, err := cpumodel.Query(ctx, h.o.Binary, acc.KVM)
	if err != nil {
		return Processor{}, fmt.Errorf("vm: read QEMU's CPU models: %w", err)
	}
	return Processor(p), nil
}

// respellCPUModel corrects the case of the models that are written in lower case. QEMU's other names are case-sensitive.
func respellCPUModel(model string) string {
	switch name := normalizeValue(model); name {
	case ClusterCPU, "host", "max", "qemu64", "kvm64", "x86-64-v2", "x86-64-v3":
		return name
	}
	return model
}
