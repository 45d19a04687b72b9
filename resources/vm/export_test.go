package vm

import (
	"context"
	"io"
	"slices"
)

// SaveTo is like Save, but writes to a writer instead of a file.
func (m *Machine) SaveTo(ctx context.Context, w io.Writer) error {
	_, err := m.save(ctx, w)
	return err
}

// RerecordCapacity writes the record as a change does before it adds vCPUs or memory.
var RerecordCapacity = (*Machine).rerecordCapacity

// OfFirstRelease returns the settings as the first release wrote them: the devices have no bus, model or slot.
func (s Settings) OfFirstRelease() Settings {
	s.Disks, s.Networks = slices.Clone(s.Disks), slices.Clone(s.Networks)
	for i := range s.Disks {
		s.Disks[i].Bus, s.Disks[i].Slot = "", 0
	}
	for i := range s.Networks {
		s.Networks[i].Model, s.Networks[i].Slot = "", 0
	}
	return s
}
