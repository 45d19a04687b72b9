package servers

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// Standing implements the service.
func (h *Handlers) Standing(
	_ context.Context, r *connect.Request[apipb.StandingRequest],
) (*connect.Response[apipb.StandingResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res := &apipb.StandingResponse{}
	m.DB.View(func(s *pb.State) { res.Removed = cluster.Removed(s, r.Msg.Node) })
	res.Applied, res.Incarnation = m.Raft.Status().Applied, m.Incarnation
	return connect.NewResponse(res), nil
}
