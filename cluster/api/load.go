package api

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
)

// Load implements the service.
func (h *API) Load(context.Context, *connect.Request[apipb.LoadRequest]) (*connect.Response[apipb.LoadResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	l, known := m.Meter.Load()
	if !known {
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf("%s has only just started measuring its load", m.Server.Opt.Name))
	}
	return connect.NewResponse(answer.Load(l)), nil
}
