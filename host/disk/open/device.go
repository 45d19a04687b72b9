package open

import (
	"context"
	"fmt"

	"quorate/host/disk"
	"quorate/host/disk/block"
	"quorate/host/disk/kernel"
	"quorate/host/disk/nvme"
)

// device opens a LUN of the kernel, unless the server uses it for something else.
func device(ctx context.Context, path string, o Options) (disk.LUN, error) {
	if d, ok := kernel.Server.DeviceAt(path); ok {
		if err := d.Unclaimed(); err != nil {
			return nil, fmt.Errorf("open %s: %w", path, err)
		}
		if d.IsNVMe() {
			return nvme.Open(ctx, path, nvme.Options{Timeout: o.Timeout})
		}
	}
	return block.Open(ctx, path, block.Options{Timeout: o.Timeout, Log: o.Log})
}
