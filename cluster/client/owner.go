package client

import (
	"context"
	"net/http"
	"sync/atomic"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/rpcerr"
)

// ConfirmOwner gives an owner's password and a code of the second factor. For an hour, the calls of this client then have the rights of
// root on the node that it is connected to.
func (c *Client) ConfirmOwner(ctx context.Context, password, code string) error {
	res, err := c.Owners.OwnerConfirm(ctx, connect.NewRequest(&apipb.OwnerConfirmRequest{Password: password, Code: code}))
	if err != nil {
		return err
	}
	c.confirmed.token.Store(&res.Msg.Token)
	return nil
}

// confirming adds an owner's token to each request.
type confirming struct {
	http.RoundTripper
	token atomic.Pointer[string]
}

// RoundTrip implements http.RoundTripper.
func (c *confirming) RoundTrip(r *http.Request) (*http.Response, error) {
	if token := c.token.Load(); token != nil {
		r = r.Clone(r.Context()) // a RoundTripper must not change the request
		r.Header.Set(rpcerr.ConfirmationHeader, *token)
	}
	return c.RoundTripper.RoundTrip(r)
}
