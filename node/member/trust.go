package member

import (
	"context"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/node/link/peer"
)

// AskInTurn tries members in order until one responds. If none does, it returns all their errors.
func AskInTurn[T any](
	ctx context.Context, m *Member, ids []uint64, ask func(context.Context, *peer.Node) (*T, error),
) (res *T, errs []error) {
	for _, id := range ids {
		other, done, err := m.RemoteTo(id)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
		res, err := ask(ctx, other)
		cancel()
		done()
		if err == nil {
			return res, nil
		}
		errs = append(errs, catalog.NodeNameWithCause.Err(other.Name, err))
	}
	return nil, errs
}

// AdmitsNode is trust.Members.Admits for a single node, without building the whole member list.
func AdmitsNode(s *pb.State, node uint64, key []byte) error {
	m := trust.Members{Next: s.NextNode}
	if n := s.Nodes[node]; n != nil {
		m.Keys = map[uint64][]byte{node: n.Facts.GetTrust().GetKey()}
	}
	return m.Admits(node, key)
}
