package qmp

import "context"

// QueryDisks returns the guest's block devices that are not removable.
func (m *Monitor) QueryDisks(ctx context.Context) (disks []Drive, err error) {
	drives, err := m.queryDrives(ctx)
	for _, d := range drives {
		if !d.Removable {
			disks = append(disks, d)
		}
	}
	return disks, err
}

// Throttle limits the sum of the reads and writes of the drive with this ID, per second. 0 means no limit. The limits belong to the
// device and not to its block nodes, so they stay when the nodes are replaced, and do not slow down block jobs (block_set_io_throttle
// in qapi/block.json, and docs/throttle.txt of QEMU). They are not part of a migration.
func (m *Monitor) Throttle(ctx context.Context, drive string, operations, bytes int64) error {
	return m.Execute(ctx, "block_set_io_throttle", map[string]any{
		"id": drive, "iops": operations, "iops_rd": 0, "iops_wr": 0, "bps": bytes, "bps_rd": 0, "bps_wr": 0,
	}, nil)
}
