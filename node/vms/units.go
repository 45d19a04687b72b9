package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/service"
)

// ProbeUnit implements the service.
func (h *Handlers) ProbeUnit(
	ctx context.Context, r *connect.Request[apipb.ProbeUnitRequest],
) (*connect.Response[apipb.ProbeUnitResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.ProbeUnitResponse{}
	if err := m.Agent.Roles.Err; err != nil {
		res.Error = err.Error()
	} else if err := (service.Unit{Host: m.Agent.Roles.Host, Name: r.Msg.Unit}).Validate(ctx); err != nil {
		res.Error = err.Error()
	}
	return connect.NewResponse(res), nil
}
