package qga

import (
	"context"
	"errors"
)

// Shutdown asks the guest to shut down and switch itself off. The agent responds only if it fails (guest-shutdown in
// qga/qapi-schema.json of QEMU), so Shutdown waits for a refusal until ctx or the connection ends. The client is useless afterwards.
func (c *Client) Shutdown(ctx context.Context) error {
	return c.withContext(ctx, func() error {
		if err := c.sync(); err != nil {
			return err
		}
		if err := c.send("guest-shutdown", map[string]string{"mode": "powerdown"}); err != nil {
			return err
		}
		_, err := c.receive()
		if refused, is := errors.AsType[*Error](err); is {
			return refused
		}
		return nil
	})
}
