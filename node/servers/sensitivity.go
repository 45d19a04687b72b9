package servers

import (
	"context"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
)

// settleTimeout is the timeout for all nodes to adopt a new sensitivity. The longest lease and the longest
// election timeout must expire first.
const settleTimeout = time.Minute

// setSensitivity changes the cluster's timings, and waits until every node that is up uses them.
func setSensitivity(ctx context.Context, m *member.Member, name string) error {
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{Sensitivity: &name}}}); err != nil {
		return err
	}
	return m.Until(ctx, settleTimeout, "every node that is up uses the sensitivity "+name, func(s *pb.State) (bool, error) {
		waiting := slices.ContainsFunc(cluster.SortedNodes(s), func(n *pb.Node) bool {
			return n.State == pb.NodeState_NODE_STATE_UP && len(n.Profiles) > 0
		})
		return !waiting, nil
	})
}
