package san

import (
	"context"
	"errors"

	"quorate/host/disk"
)

// probeUnmap sends an UNMAP without ranges. A target checks the reservation by the operation code, before it
// reads the ranges.
func probeUnmap(ctx context.Context, p *probe, _ ProbeRequest) (ProbeResult, error) {
	_, err := retried(func() (disk.UnmapLimits, error) { return disk.UnmapLimitsOf(ctx, p.lun) })
	if errors.Is(err, disk.ErrUnsupported) {
		return ProbeResult{NoUnmap: err.Error()}, nil
	}
	if err == nil {
		_, err = retried(func() (struct{}, error) { return struct{}{}, disk.Unmap(ctx, p.lun, nil) })
	}
	return ProbeResult{}, err
}
