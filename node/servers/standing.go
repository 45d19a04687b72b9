package servers

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/node/member"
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

// StandingOf asks another node whether this node is a member, and for that node's own log position.
func StandingOf(ctx context.Context, m *member.Member, id uint64) (*apipb.StandingResponse, error) {
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	res, err := r.Standing(ctx, connect.NewRequest(&apipb.StandingRequest{Node: m.ID.NodeID}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
