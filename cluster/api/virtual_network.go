package api

import (
	"context"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/agent"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// VirtualNetworkSet implements the service.
func (h *API) VirtualNetworkSet(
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
// so the VMs' settings files are checked too.
func (h *API) VirtualNetworkRemove(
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
	var users []string
	machines := m.Machines()
	for _, machine := range slices.Sorted(maps.Keys(machines)) {
		if slices.Contains(agent.NetworksOf(machines[machine].Settings), name) {
			users = append(users, machine)
		}
	}
	if len(users) > 0 {
		return nil, connect.NewError(connect.CodeFailedPrecondition, cluster.CodedUsedBy(name, users).Err())
	}
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_VirtualNetworkRemove{VirtualNetworkRemove: &pb.VirtualNetworkRemove{Name: name}},
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.VirtualNetworkRemoveResponse{}), nil
}
