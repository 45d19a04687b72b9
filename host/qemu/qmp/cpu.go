package qmp

import "context"

// CPUDefinition is a CPU model that QEMU supports (CpuDefinitionInfo in qapi/machine-target.json).
type CPUDefinition struct {
	Name string `json:"name"`
	// Unavailable lists the features of the model that this host cannot provide.
	Unavailable []string `json:"unavailable-features"`
}

// QueryCPUDefinitions lists QEMU's CPU models for its current machine type and accelerator.
func (m *Monitor) QueryCPUDefinitions(ctx context.Context) ([]CPUDefinition, error) {
	var d []CPUDefinition
	err := m.Execute(ctx, "query-cpu-definitions", nil, &d)
	return d, err
}

// CPUModel is a CPU model with its properties.
type CPUModel struct {
	Name  string         `json:"name"`
	Props map[string]any `json:"props,omitempty"`
}

// ExpandCPUModel returns all properties of a CPU model on this host. The properties that are true are its
// features.
func (m *Monitor) ExpandCPUModel(ctx context.Context, model CPUModel) (CPUModel, error) {
	var r struct {
		Model CPUModel `json:"model"`
	}
	args := struct {
		Type  string   `json:"type"`
		Model CPUModel `json:"model"`
	}{"full", model}
	err := m.Execute(ctx, "query-cpu-model-expansion", args, &r)
	return r.Model, err
}

// QueryCPUThreads returns the ID of each vCPU's thread (CpuInfoFast in qapi/machine.json of QEMU). It interrupts no vCPU.
func (m *Monitor) QueryCPUThreads(ctx context.Context) (threads []int, err error) {
	var cpus []struct {
		Thread int `json:"thread-id"`
	}
	err = m.Execute(ctx, "query-cpus-fast", nil, &cpus)
	for _, cpu := range cpus {
		threads = append(threads, cpu.Thread)
	}
	return threads, err
}
