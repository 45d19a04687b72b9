package servers

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// NetworkSet implements the service.
func (h *Handlers) NetworkSet(
	ctx context.Context, r *connect.Request[apipb.NetworkSetRequest],
) (*connect.Response[apipb.NetworkSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	set := &pb.NetworkSet{Network: r.Msg.Network, Name: r.Msg.Name, Metric: r.Msg.Metric}
	if o := r.Msg.MigrationOrder; o != nil {
		set.MigrationOrder = &pb.MigrationOrder{Order: *o}
	}
	if r.Msg.Role != "" {
		if set.Role, err = cluster.ParseNetworkRole(r.Msg.Role); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_NetworkSet{NetworkSet: set}}); err != nil {
		return nil, err
	}
	res := &apipb.NetworkSetResponse{}
	m.DB.View(func(s *pb.State) {
		for _, n := range s.Networks {
			if n.Subnet == set.Network || strings.EqualFold(n.Name, set.Network) || set.Name != "" && n.Name == set.Name {
				res.Network = answer.Network(s, n)
			}
		}
	})
	return connect.NewResponse(res), nil
}
