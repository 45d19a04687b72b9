package servers

import (
	"context"
	"slices"
	"strings"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// evictNamesakes removes the nodes whose places new servers are to take, once each of those has been reached. A node that an earlier
// attempt has removed is no obstacle.
func (h *Handlers) evictNamesakes(ctx context.Context, m *member.Member, specs []string, tell member.Teller) error {
	s := m.DB.Clone()
	nodes := cluster.SortedNodes(s)
	var replaced []string
	for _, spec := range specs {
		_, about, err := h.openOne(ctx, spec)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(nodes, func(n *pb.Node) bool { return strings.EqualFold(n.Name, about.Name) })
		switch {
		case about.Joined:
			return rpcerr.Refused(catalog.IsInCluster.Err(about.ClusterName))
		case at < 0 && cluster.FormerNodeNamed(s, about.Name) == nil:
			return rpcerr.NotFound(catalog.NothingToReplace.Err(about.Name))
		case at >= 0 && cluster.Responds(nodes[at]):
			return rpcerr.Refused(catalog.ReplacedNodeRuns.Err(nodes[at].Name))
		case at >= 0:
			replaced = append(replaced, nodes[at].Name)
		}
		if err := checkNoded(about); err != nil {
			return err
		}
	}
	for _, name := range replaced {
		tell.Say("node", "evict the old %s", name)
		if _, err := h.removeNode(ctx, m, &apipb.NodeRemoveRequest{Node: name}); err != nil {
			return err
		}
	}
	return nil
}

// tellSuccession says what a server gets from the removed node with its name.
func tellSuccession(m *member.Member, name string, tell member.Teller) {
	former := cluster.FormerNodeNamed(m.DB.Clone(), name)
	if former == nil {
		return
	}
	tell.Say("node", "%s takes the place of the old %s: its site, classes and bridges, and its role in policies", name, former.Name)
	if former.FenceAgent != "" {
		tell.Warn("fence", "the old %s had the fence agent %s, which may control other hardware: set it again with `clusterctl fence set`",
			former.Name, former.FenceAgent)
	}
}
