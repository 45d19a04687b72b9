// Package changes modifies a VM: its settings file, its disks, and its process if it is running.
//
// Run applies a change completely or not at all. With computes the new settings from the old ones.
// Differences lists the changes that a running VM gets at its next start.
//
// The node's API calls it. The caller must ensure that no other operation runs on the VM meanwhile, and that
// the VM is not running on another node.
package changes

import (
	"maps"
	"slices"
	"time"

	"quorate/internal/catalog"
	"quorate/resources/vm"
	"quorate/resources/vm/vmsetting"
)

// ErrRefused means that a VM cannot be changed as requested. Nothing was changed.
var ErrRefused = catalog.ChangeInvalid.Err()

// A Change is a modification of a VM.
type Change interface {
	// apply changes settings, whose lists are copies. running are the settings of the VM's
	// process; nil: it is off.
	apply(s, running *vm.Settings) error
}

// With returns the settings of a VM after a change. running are the settings of its process;
// nil: it is off.
func With(s vm.Settings, c Change, running *vm.Settings) (vm.Settings, error) {
	s.Disks = slices.Clone(s.Disks)
	s.Networks = slices.Clone(s.Networks)
	s.Tags = slices.Clone(s.Tags)
	err := c.apply(&s, running)
	var text []byte
	if err == nil {
		text, err = s.Encode()
	}
	if err == nil {
		s, err = vm.Parse(text) // parsing accepts all notations of the values, and validates them
	}
	if err != nil {
		return vm.Settings{}, catalog.WithCause.Err(ErrRefused, err)
	}
	return s, nil
}

// Set changes individual settings. Nil fields are left unchanged.
type Set struct {
	MemoryMiB                               *int64
	CPUs, Sockets                           *int
	CPUModel, Boot, OnShutdown, Description *string
	Tags                                    *[]string
	StopTimeout                             *time.Duration
	// MaxMemoryMiB and MaxCPUs apply from the next start.
	MaxMemoryMiB *int64
	MaxCPUs      *int
	Hardware     Hardware
	// requested is a pointer, so that a Set stays comparable.
	requested *vmsetting.Values
}

// SetOf returns the change to these values. It covers every setting, so Set needs no field for a new one.
func SetOf(values vmsetting.Values) Set {
	c := Set{requested: &values}
	// A running VM grows by these two, and its node must have the capacity.
	if mib, given := values["memory_mib"].(int64); given {
		c.MemoryMiB = &mib
	}
	if cpus, given := values["cpus"].(int64); given {
		c.CPUs = new(int(cpus))
	}
	return c
}

// values returns the settings that the change names. Its fields take precedence over the values of SetOf.
func (c Set) values() vmsetting.Values {
	v := vmsetting.Values{}
	if c.requested != nil {
		maps.Copy(v, *c.requested)
	}
	vmsetting.Put(v, "memory_mib", c.MemoryMiB)
	vmsetting.Put(v, "cpus", c.CPUs)
	vmsetting.Put(v, "max_memory_mib", c.MaxMemoryMiB)
	vmsetting.Put(v, "max_cpus", c.MaxCPUs)
	vmsetting.Put(v, "sockets", c.Sockets)
	vmsetting.Put(v, "cpu_model", c.CPUModel)
	vmsetting.Put(v, "boot", c.Boot)
	vmsetting.Put(v, "on_shutdown", c.OnShutdown)
	vmsetting.Put(v, "description", c.Description)
	vmsetting.Put(v, "tags", c.Tags)
	vmsetting.Put(v, "stop_timeout", c.StopTimeout)
	vmsetting.Put(v, "firmware", c.Hardware.Firmware)
	vmsetting.Put(v, "clock", c.Hardware.Clock)
	vmsetting.Put(v, "machine_type", c.Hardware.MachineType)
	vmsetting.Put(v, "freeze", c.Hardware.Freeze)
	vmsetting.Put(v, "freeze_every", c.Hardware.FreezeEvery)
	vmsetting.Put(v, "secure_boot", c.Hardware.SecureBoot)
	vmsetting.Put(v, "tpm", c.Hardware.TPM)
	return v
}

func (c Set) apply(s, running *vm.Settings) error {
	was := *s
	values := c.values()
	if err := values.StoreIn(s); err != nil {
		return err
	}
	if err := c.Hardware.complete(s, values); err != nil {
		return err
	}
	if running == nil {
		return nil
	}
	return c.Hardware.checkWhileRunning(was, *s)
}

func set[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}
