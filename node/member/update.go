package member

import (
	"cmp"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// ToUpdate returns the named nodes, or all nodes in update order. The leader comes late, so that leadership
// changes only once, and the node serving the request comes last, so that it can keep reporting progress.
func (m *Member) ToUpdate(names []string) (out []*pb.UpdateNode, err error) {
	ids := make([]uint64, 0, len(names))
	for _, name := range names {
		id, err := m.NodeNamed(name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	if len(names) == 0 {
		m.DB.View(func(s *pb.State) {
			for _, n := range cluster.SortedNodes(s) {
				ids = append(ids, n.Id)
			}
		})
		last := map[uint64]int{m.LeaderNode(): 1}
		last[m.ID.NodeID] = 2
		slices.SortStableFunc(ids, func(a, b uint64) int { return cmp.Compare(last[a], last[b]) })
	}
	for _, id := range ids {
		out = append(out, &pb.UpdateNode{Node: id})
	}
	return out, nil
}
