package servers

import (
	"context"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/depend"
	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/rpcerr"
	"quorate/node/member"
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
	set, err := virtualNetworkChange(m, r.Msg)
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

// missingNetworks describes the virtual networks that a newly added node lacks.
func missingNetworks(m *member.Member, name string) (out []string) {
	m.DB.View(func(s *pb.State) {
		for _, v := range answer.VirtualNetworks(s) {
			for _, n := range v.Nodes {
				if n.Node == name && n.Lacks != "" {
					out = append(out, n.Lacks)
				}
			}
		}
	})
	return out
}

// virtualNetworkChange translates a request into the command that creates or changes a virtual network.
func virtualNetworkChange(m *member.Member, r *apipb.VirtualNetworkSetRequest) (*pb.VirtualNetworkSet, error) {
	set := &pb.VirtualNetworkSet{Name: r.Name, Add: r.Add, Bridge: r.Bridge, Nodes: map[uint64]string{}, Vlan: r.Vlan}
	for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
		id, err := m.NodeNamed(name)
		if err != nil {
			return nil, err
		}
		set.Nodes[id] = r.Nodes[name]
	}
	if r.Trunk != nil {
		set.Trunk = &pb.VlanList{}
	}
	if r.GetTrunk() != "" {
		var err error
		if set.Trunk.Ids, err = quantity.VLANs(r.GetTrunk()); err != nil {
			return nil, rpcerr.Invalid(catalog.TrunkInvalid.Err(err))
		}
	}
	return set, nil
}
