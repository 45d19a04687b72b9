package answer

import (
	"maps"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/secret"
)

// Fence describes a node's fence agent, with secrets hidden.
func Fence(n *pb.Node) *apipb.FenceInfo {
	f := &apipb.FenceInfo{
		Node: n.Name, Agent: n.Power.GetAgent(), Always: n.Power.GetAlways(), StayOff: n.Power.GetStayOff(), TimeoutMs: n.Power.GetTimeoutMs(),
		Options: map[string]string{},
	}
	maps.Copy(f.Options, n.Power.GetOptions())
	secret.Omit(f, secret.Hidden)
	return f
}

// Secrets returns the passwords and tokens in the database.
func Secrets(s *pb.State) []string { return secret.Values(s) }
