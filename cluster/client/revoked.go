package client

import (
	"context"
	"errors"
	"fmt"
	"net"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// Diagnose returns a better error for a call whose connection has ended, if there is one, and else err. A node closes the
// connections of a certificate that is revoked, and gives the reason only to the next call.
func (c *Client) Diagnose(ctx context.Context, err error) error {
	call, isCall := errors.AsType[*connect.Error](err)
	if !isCall || connect.IsWireError(call) && !disconnected(err) || ctx.Err() != nil {
		return err
	}
	if op, is := errors.AsType[*net.OpError](err); is && op.Op == "dial" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, refusal := c.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if connect.CodeOf(refusal) != connect.CodePermissionDenied {
		return err
	}
	return fmt.Errorf("your access has ended, and a change that was already requested may still be made: %w", refusal)
}
