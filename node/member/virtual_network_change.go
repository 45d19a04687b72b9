package member

import (
	"maps"
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/input/quantity"
	"quorate/internal/rpcerr"
)

// VirtualNetworkChange translates a request into the command that creates or changes a virtual network.
func (m *Member) VirtualNetworkChange(r *apipb.VirtualNetworkSetRequest) (*pb.VirtualNetworkSet, error) {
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
