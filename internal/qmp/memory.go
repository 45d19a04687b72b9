package qmp

import "context"

// DIMM is a memory module (PCDIMMDeviceInfo in qapi/machine.json of QEMU).
type DIMM struct {
	ID      string `json:"id"`
	Slot    int    `json:"slot"`
	Address uint64 `json:"addr"`
	Size    int64  `json:"size"` // bytes
}

// QueryDIMMs returns the VM's memory modules. The memory of the option -m is not one of them.
func (m *Monitor) QueryDIMMs(ctx context.Context) (all []DIMM, err error) {
	var devices []struct {
		Type string `json:"type"`
		Data DIMM   `json:"data"`
	}
	err = m.Execute(ctx, "query-memory-devices", nil, &devices)
	for _, d := range devices {
		if d.Type == "dimm" {
			all = append(all, d.Data)
		}
	}
	return all, err
}

// AddMemoryBackend allocates the host's memory for a DIMM.
func (m *Monitor) AddMemoryBackend(ctx context.Context, id string, bytes int64) error {
	return m.Execute(ctx, "object-add", map[string]any{"qom-type": "memory-backend-ram", "id": id, "size": bytes}, nil)
}

// DeleteObject removes an object, such as a memory backend. QEMU refuses that while a device uses it.
func (m *Monitor) DeleteObject(ctx context.Context, id string) error {
	return m.Execute(ctx, "object-del", map[string]any{"id": id}, nil)
}
