package answer

import (
	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// Network describes a cluster network and which nodes can reach each other over it.
func Network(s *pb.State, n *pb.Network) *apipb.NetworkInfo {
	out := &apipb.NetworkInfo{
		Name: n.Name, Subnet: n.Subnet, Role: cluster.NetworkRoleOf(n.Role), Metric: n.Metric, State: "unavailable",
		MigrationOrder: n.MigrationOrder,
	}
	for _, node := range cluster.SortedNodes(s) {
		for _, a := range node.Addresses {
			if a.Network != n.Subnet {
				continue
			}
			out.Addresses = append(out.Addresses, &apipb.NetworkAddress{Node: node.Name, Host: a.Host})
			if node.State == pb.NodeState_NODE_STATE_UP {
				out.State = "up"
			}
		}
	}
	if lost := cluster.LostPaths(s, n.Subnet); len(lost) > 0 {
		detail := message.Join(lost, "; ")
		out.State = "partitioned"
		out.Detail, out.CodedDetail = detail.String(), messagepb.Of(detail)
	}
	return out
}
