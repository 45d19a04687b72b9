package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// FailoverList implements the service.
func (h *Handlers) FailoverList(
	ctx context.Context, r *connect.Request[apipb.FailoverListRequest],
) (*connect.Response[apipb.FailoverListResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	res := &apipb.FailoverListResponse{}
	m.DB.View(func(s *pb.State) {
		for _, f := range s.Failovers {
			if r.Msg.Id == 0 || r.Msg.Id == f.Id {
				res.Failovers = append(res.Failovers, answer.Failover(s, f, m.Agent.Profile))
			}
		}
	})
	if r.Msg.Id != 0 && len(res.Failovers) == 0 {
		return nil, rpcerr.NotFound(catalog.NoSuchFailover.Err(r.Msg.Id))
	}
	return connect.NewResponse(res), nil
}
