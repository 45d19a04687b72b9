package vm

import (
	"context"
	"io"
)

// SaveTo is like Save, but writes to a writer instead of a file.
func (m *Machine) SaveTo(ctx context.Context, w io.Writer) error {
	_, err := m.save(ctx, w)
	return err
}

// RerecordCapacity writes the record as a change does before it adds vCPUs or memory.
var RerecordCapacity = (*Machine).rerecordCapacity
