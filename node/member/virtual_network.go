package member

import (
	"maps"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// NetworkFor returns the canonical name of the network for a new NIC, or an error if this node lacks the
// network.
func (m *Member) NetworkFor(name string) (string, error) {
	var known []string
	m.DB.View(func(s *pb.State) {
		if v := cluster.VirtualNetworkNamed(s, names.Clean(name)); v != nil {
			name, known = v.Name, nil
			return
		}
		known = slices.Sorted(maps.Keys(s.VirtualNetworks))
	})
	there, why, err := m.Agent.NetworkAt(name)
	if err != nil {
		return "", err
	}
	if !there {
		if len(known) > 0 {
			why = message.Concat(why, catalog.KnownVirtualNetworks.With(message.ListOf(known, ", ")))
		}
		return "", connect.NewError(connect.CodeFailedPrecondition, why.Err())
	}
	return name, nil
}
