package servers

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/node/storage"
)

// VirtualNetworkSet implements the service.
func (h *Handlers) VirtualNetworkSet(
	ctx context.Context, r *connect.Request[apipb.VirtualNetworkSetRequest],
) (*connect.Response[apipb.VirtualNetworkSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	set, err := m.VirtualNetworkChange(r.Msg)
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_VirtualNetworkSet{VirtualNetworkSet: set}}); err != nil {
		return nil, err
	}
	res := &apipb.VirtualNetworkSetResponse{}
	m.DB.View(func(s *pb.State) {
		if v := cluster.VirtualNetworkNamed(s, set.Name); v != nil {
			res.Network = answer.VirtualNetworkInfo(s, v)
		}
	})
	return connect.NewResponse(res), nil
}

// VirtualNetworkRemove implements the service. The database knows only the networks that VMs have run with,
// so the settings of all VMs and templates are checked too.
func (h *Handlers) VirtualNetworkRemove(
	ctx context.Context, r *connect.Request[apipb.VirtualNetworkRemoveRequest],
) (*connect.Response[apipb.VirtualNetworkRemoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	name := r.Msg.Name
	m.DB.View(func(s *pb.State) {
		if v := cluster.VirtualNetworkNamed(s, name); v != nil {
			name = v.Name
		}
	})
	network := depend.Object{Kind: depend.Network, Name: name}
	if err := storage.RefuseNeeded(network, depend.UsersOf(storage.ReadStoredNeeds(ctx, m).Others, network)); err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_VirtualNetworkRemove{VirtualNetworkRemove: &pb.VirtualNetworkRemove{Name: name}},
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.VirtualNetworkRemoveResponse{}), nil
}
