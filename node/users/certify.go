package users

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
)

// Certify implements the service.
func (h *Handlers) Certify(
	ctx context.Context, r *connect.Request[apipb.CertifyRequest],
) (*connect.Response[apipb.CertifyResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	// The new node may have been added only a moment ago.
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	res, err := m.Sign(r.Msg, access.CallerOf(ctx).Node)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}

// Secret implements the service.
func (h *Handlers) Secret(ctx context.Context, r *connect.Request[apipb.SecretRequest]) (*connect.Response[apipb.SecretResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	key, err := m.SecretFor(access.CallerOf(ctx).Node, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.SecretResponse{Key: key}), nil
}
