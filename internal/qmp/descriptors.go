package qmp

import (
	"context"
	"os"

	"golang.org/x/sys/unix"
)

// DescriptorSet is an open file that QEMU was given, and opens by the path /dev/fdset/ID.
type DescriptorSet struct {
	ID          int `json:"fdset-id"`
	Descriptors []struct {
		Note string `json:"opaque"`
	} `json:"fds"`
}

// AddDescriptor gives QEMU an open file, in a set of its own, and returns the set's number. The
// caller keeps its own descriptor, and had better close it. note is what
// QueryDescriptorSets tells of it.
func (m *Monitor) AddDescriptor(ctx context.Context, f *os.File, note string) (set int, err error) {
	c, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	var out DescriptorSet
	ctl := c.Control(func(fd uintptr) { // so that nobody closes it meanwhile
		err = m.execute(ctx, "add-fd", map[string]any{"opaque": note}, &out, unix.UnixRights(int(fd)))
	})
	if ctl != nil {
		return 0, ctl
	}
	return out.ID, err
}

// QueryDescriptorSets tells of all sets of descriptors.
func (m *Monitor) QueryDescriptorSets(ctx context.Context) (sets []DescriptorSet, err error) {
	err = m.Execute(ctx, "query-fdsets", nil, &sets)
	return sets, err
}

// RemoveDescriptorSet has QEMU close a set; what it has opened by it stays open. QEMU 7.2 waits
// with it until the machine runs.
func (m *Monitor) RemoveDescriptorSet(ctx context.Context, set int) error {
	return m.Execute(ctx, "remove-fd", map[string]any{"fdset-id": set}, nil)
}

// NameDescriptor gives QEMU an open file, which a later command takes by that name. The caller keeps
// its own descriptor.
func (m *Monitor) NameDescriptor(ctx context.Context, name string, f *os.File) error {
	c, err := f.SyscallConn()
	if err != nil {
		return err
	}
	ctl := c.Control(func(fd uintptr) { // so that nobody closes it meanwhile
		err = m.execute(ctx, "getfd", map[string]any{"fdname": name}, nil, unix.UnixRights(int(fd)))
	})
	if ctl != nil {
		return ctl
	}
	return err
}

// CloseDescriptor has QEMU close a named file that no command has taken.
func (m *Monitor) CloseDescriptor(ctx context.Context, name string) error {
	return m.Execute(ctx, "closefd", map[string]any{"fdname": name}, nil)
}
