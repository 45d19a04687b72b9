package qmp

import (
	"context"
	"os"
)

// DeviceAdd hot-plugs a device into the VM. The options are those of -device.
func (m *Monitor) DeviceAdd(ctx context.Context, options map[string]any) error {
	return m.Execute(ctx, "device_add", options, nil)
}

// DeviceDel asks the guest to release a device, which may take arbitrarily long.
func (m *Monitor) DeviceDel(ctx context.Context, id string) error {
	return m.Execute(ctx, "device_del", map[string]any{"id": id}, nil)
}

// QueryDevices returns the IDs of all devices that have one.
func (m *Monitor) QueryDevices(ctx context.Context) (map[string]bool, error) {
	var list []struct {
		Name string `json:"name"`
	}
	// The container of devices with an identifier (qdev_get_peripheral in softmmu/qdev-monitor.c of QEMU).
	err := m.Execute(ctx, "qom-list", map[string]any{"path": "/machine/peripheral"}, &list)
	ids := map[string]bool{}
	for _, d := range list {
		ids[d.Name] = true
	}
	return ids, err
}

// BlockResize sets the size of a block node, in bytes. It also shrinks the node, without any check.
func (m *Monitor) BlockResize(ctx context.Context, node string, size int64) error {
	return m.Execute(ctx, "block_resize", map[string]any{"node-name": node, "size": size}, nil)
}

// NetdevAdd creates the host backend of a NIC from an open tap. The caller keeps its own descriptor.
func (m *Monitor) NetdevAdd(ctx context.Context, id string, tap *os.File) error {
	err := m.NameDescriptor(ctx, id, tap)
	if err != nil {
		return err
	}
	if err = m.Execute(ctx, "netdev_add", map[string]any{"type": "tap", "id": id, "fd": id}, nil); err != nil {
		_ = m.CloseDescriptor(ctx, id) // unless QEMU has closed it
	}
	return err
}

// NetdevDel removes a network backend that NetdevAdd or a command-line option created.
func (m *Monitor) NetdevDel(ctx context.Context, id string) error {
	return m.Execute(ctx, "netdev_del", map[string]any{"id": id}, nil)
}
