// Package changes modifies a VM: its settings file, its disks, and its process if it is running.
//
// Run applies a change completely or not at all. With computes the new settings from the old ones.
// Differences lists the changes that a running VM gets at its next start.
//
// The node's API calls it. The caller must ensure that no other operation runs on the VM meanwhile, and that
// the VM is not running on another node.
package changes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/internal/choice"
	"quorate/resources/vm"
)

// ErrRefused means that a VM cannot be changed as requested. Nothing was changed.
var ErrRefused = errors.New("the VM cannot be changed like this")

// A Change is a modification of a VM.
type Change interface {
	// apply changes settings, whose lists are copies. running are the settings of the VM's
	// process; nil: it is off.
	apply(s, running *vm.Settings) error
}

// With returns the settings of a VM after a change. running are the settings of its process;
// nil: it is off.
func With(s vm.Settings, c Change, running *vm.Settings) (vm.Settings, error) {
	s.Disks, s.Networks, s.Tags = slices.Clone(s.Disks), slices.Clone(s.Networks), slices.Clone(s.Tags)
	err := c.apply(&s, running)
	var text []byte
	if err == nil {
		text, err = s.Encode()
	}
	if err == nil {
		s, err = vm.Parse(text) // parsing accepts all notations of the values, and validates them
	}
	if err != nil {
		return vm.Settings{}, fmt.Errorf("%w: %w", ErrRefused, err)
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
}

func (c Set) apply(s, running *vm.Settings) (err error) {
	if err := c.Hardware.apply(s, running); err != nil {
		return err
	}
	set(&s.MemoryMiB, c.MemoryMiB)
	set(&s.CPUs, c.CPUs)
	set(&s.MaxMemoryMiB, c.MaxMemoryMiB)
	set(&s.MaxCPUs, c.MaxCPUs)
	set(&s.Sockets, c.Sockets)
	set(&s.CPUModel, c.CPUModel)
	set(&s.Description, c.Description)
	set(&s.StopTimeout, c.StopTimeout)
	if c.Boot != nil {
		if s.Boot, err = choice.Of(*c.Boot, vm.BootOrders); err != nil {
			return fmt.Errorf("boot %w", err)
		}
	}
	if c.OnShutdown != nil {
		if s.OnShutdown, err = choice.Of(*c.OnShutdown, vm.ShutdownActs); err != nil {
			return fmt.Errorf("on_shutdown %w", err)
		}
	}
	if c.Tags != nil {
		s.Tags = nil
		for _, tag := range *c.Tags {
			if tag = strings.TrimSpace(tag); tag != "" && !slices.Contains(s.Tags, tag) {
				s.Tags = append(s.Tags, tag)
			}
		}
	}
	return nil
}

func set[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}
