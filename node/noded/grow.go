package noded

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"quorate/csv/coordinator"
	"quorate/csv/volume"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// grow reads the size of a volume's LUN again, and extends the volume if this node coordinates it.
func (k *Keeper) grow(ctx context.Context, m *keeperpb.GrowRequest) (*keeperpb.GrowResponse, error) {
	a, err := k.volume(m.Volume)
	if err != nil {
		return nil, err
	}
	info, err := a.gate.Rescan(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("volume %q: %w", a.name, err))
	}
	res := &keeperpb.GrowResponse{LunSize: info.Size}
	if m.Look {
		return res, nil
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	c := a.coordinating()
	if c == nil {
		return nil, rpcerr.Refusedf("volume %q is coordinated by another node: extend it there", a.name)
	}
	res.From, res.To, err = c.Extend(ctx)
	switch {
	case errors.Is(err, volume.ErrNotGrown), errors.Is(err, coordinator.ErrUpgradeRefused):
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	case err != nil:
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return res, nil
}
