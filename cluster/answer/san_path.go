package answer

import (
	"cmp"
	"maps"
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// SanPaths returns the paths from the nodes that are up to the disks that have several paths.
func SanPaths(s *pb.State) (out []*apipb.SanPathInfo) {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n, from := s.Nodes[id], len(out)
		for _, p := range n.Facts.GetSanPaths() {
			if d := s.Disks[p.Lun]; d != nil && n.State == pb.NodeState_NODE_STATE_UP {
				out = append(out, &apipb.SanPathInfo{
					Node: n.Name, Disk: d.Name, Portal: p.Portal, State: p.State, Access: p.Access, LatencyUs: p.LatencyUs, Reason: p.Reason,
				})
			}
		}
		slices.SortStableFunc(out[from:], func(a, b *apipb.SanPathInfo) int {
			return cmp.Or(cmp.Compare(len(a.Disk), len(b.Disk)), cmp.Compare(a.Disk, b.Disk))
		})
	}
	return out
}

// sanPathProblems reports one problem per portal, because a controller or switch fails for all nodes at once.
func sanPathProblems(paths []*apipb.SanPathInfo, add problemAdder) {
	nodes := map[string][]string{}
	for _, p := range paths {
		if p.State == string(disk.PathLost) && !slices.Contains(nodes[p.Portal], p.Node) {
			nodes[p.Portal] = append(nodes[p.Portal], p.Node)
		}
	}
	for _, portal := range slices.Sorted(maps.Keys(nodes)) {
		add(portal, catalog.SANPortalLost.With(portal, message.ListOf(nodes[portal], ", ")))
	}
}
