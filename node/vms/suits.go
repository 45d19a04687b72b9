package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// MigrationFacts implements the service.
func (h *Handlers) MigrationFacts(
	ctx context.Context, r *connect.Request[apipb.MigrationFactsRequest],
) (*connect.Response[apipb.MigrationFactsResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	f, err := m.Agent.MigrationFacts(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(f), nil
}
