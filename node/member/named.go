package member

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
)

// MemberNamed returns the ID of the member that a --node value names, or 0.
func (m *Member) MemberNamed(ctx context.Context, spec string) (id uint64) {
	w := peer.LookUp(ctx, spec)
	m.DB.View(func(s *pb.State) {
		for _, node := range s.Nodes {
			if w.Is(node.Name, peer.HostsOf(node.Addresses)) {
				id = node.Id
			}
		}
	})
	return id
}

// MaxNamedInEvent is how many of the objects that have left with another an event names.
const MaxNamedInEvent = 20
