package coordinator

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"quorate/csv/volume"
)

// Extend grows the volume to the new size of its LUN, and returns the old and new sizes in bytes. All
// operations that need the coordinator are blocked for a few writes. It returns volume.ErrNotGrown if the LUN
// has not grown. If a write fails, the coordinator stops, and the next coordinator reads the size from the
// LUN.
func (c *Coordinator) Extend(ctx context.Context) (from, to int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.awaitIdleLocked(); err != nil {
		return 0, 0, err
	}
	from = c.v.Label().Size
	if to, err = c.v.Larger(ctx); err != nil {
		return from, from, err
	}
	if volume.NeedsLarge(to) {
		if err := c.checkUpgradeLocked(); err != nil {
			return from, from, fmt.Errorf("extend volume %q to %d bytes, which is more than 16 TiB: %w", c.v.Label().Name, to, err)
		}
	}
	if err := c.v.Extend(ctx, to); err != nil {
		c.failLocked(err)
		return from, from, err
	}
	c.log.Info("extended", zap.Int64("from", from), zap.Int64("to", to))
	c.cond.Broadcast()
	return from, to, nil
}
