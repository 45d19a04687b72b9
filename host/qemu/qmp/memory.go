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

// GuestMemory is what a guest has reported to its balloon device, in bytes (docs/interop/virtio-balloon-stats.rst of QEMU).
type GuestMemory struct {
	// Updated is when the guest last reported, in seconds since 1970 by the host's clock. It is 0 if it never has.
	Updated int64 `json:"last-update"`
	Stats   struct {
		Total     GuestStatistic `json:"stat-total-memory"`
		Free      GuestStatistic `json:"stat-free-memory"`
		Available GuestStatistic `json:"stat-available-memory"`
		SwappedIn GuestStatistic `json:"stat-swap-in"`
	} `json:"stats"`
}

// GuestStatistic is a number that a guest may report.
type GuestStatistic float64

// Known reports whether the guest has reported the number. QEMU has -1 for the others, and prints that as an unsigned number.
func (s GuestStatistic) Known() bool { return s >= 0 && s < 1<<63 }

// QueryGuestMemory returns the statistics of the balloon device with an ID.
func (m *Monitor) QueryGuestMemory(ctx context.Context, device string) (memory GuestMemory, err error) {
	err = m.Execute(ctx, "qom-get", map[string]any{"path": "/machine/peripheral/" + device, "property": "guest-stats"}, &memory)
	return memory, err
}
