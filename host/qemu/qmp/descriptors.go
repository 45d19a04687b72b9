package qmp

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// DescriptorSet is a set of file descriptors that were passed to QEMU, which opens them by the path
// /dev/fdset/ID.
type DescriptorSet struct {
	ID          int `json:"fdset-id"`
	Descriptors []struct {
		Note string `json:"opaque"`
	} `json:"fds"`
}

// AddDescriptor passes an open file to QEMU in a new descriptor set, and returns the set's ID. The caller
// keeps its own descriptor and should close it. QueryDescriptorSets returns note with the set.
func (m *Monitor) AddDescriptor(ctx context.Context, f *os.File, note string) (set int, err error) {
	c, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	var out DescriptorSet
	ctl := c.Control(func(fd uintptr) { // keeps the descriptor open during the call
		err = m.execute(ctx, "add-fd", map[string]any{"opaque": note}, &out, unix.UnixRights(int(fd)))
	})
	if ctl != nil {
		return 0, ctl
	}
	return out.ID, err
}

// QueryDescriptorSets returns all descriptor sets.
func (m *Monitor) QueryDescriptorSets(ctx context.Context) (sets []DescriptorSet, err error) {
	err = m.Execute(ctx, "query-fdsets", nil, &sets)
	return sets, err
}

// RemoveDescriptorSet makes QEMU close a descriptor set. Files that were opened through it stay open. QEMU
// 7.2 defers the close until the VM runs.
func (m *Monitor) RemoveDescriptorSet(ctx context.Context, set int) error {
	return m.Execute(ctx, "remove-fd", map[string]any{"fdset-id": set}, nil)
}

// NameDescriptor passes an open file to QEMU under a name that a later command can refer to. The caller keeps
// its own descriptor.
func (m *Monitor) NameDescriptor(ctx context.Context, name string, f *os.File) error {
	c, err := f.SyscallConn()
	if err != nil {
		return err
	}
	ctl := c.Control(func(fd uintptr) { // keeps the descriptor open during the call
		err = m.execute(ctx, "getfd", map[string]any{"fdname": name}, nil, unix.UnixRights(int(fd)))
	})
	if ctl != nil {
		return ctl
	}
	return err
}

// CloseDescriptor makes QEMU close a named descriptor that no command has consumed.
func (m *Monitor) CloseDescriptor(ctx context.Context, name string) error {
	return m.Execute(ctx, "closefd", map[string]any{"fdname": name}, nil)
}
