package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
)

// Status implements the service. Any node can respond. Without a quorum it uses its own replica, and marks
// the response as stale.
func (h *API) Status(ctx context.Context, _ *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	stale := m.Barrier(ctx) != nil
	res := m.Status()
	res.Stale = stale
	res.Problems = answer.Problems(res)
	return connect.NewResponse(res), nil
}
