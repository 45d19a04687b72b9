package member

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// TestPowerFrom asks a node to query the fence agents of other nodes. If that node does not respond, the test
// fails for each of them.
func (m *Member) TestPowerFrom(ctx context.Context, s *pb.State, from uint64, req *apipb.TestPowerRequest) []*apipb.PowerState {
	// a node never fences itself
	req = &apipb.TestPowerRequest{Nodes: slices.DeleteFunc(slices.Clone(req.Nodes), func(id uint64) bool { return id == from })}
	if len(req.Nodes) == 0 {
		return nil
	}
	ask := m.Local.TestPower
	rem, done, err := m.RemoteTo(from)
	if from != m.ID.NodeID && err == nil {
		defer done()
		ask = rem.TestPower
	}
	res, err := ask(ctx, connect.NewRequest(req))
	if err == nil {
		return res.Msg.Results
	}
	var out []*apipb.PowerState
	for _, id := range req.Nodes {
		out = append(out, &apipb.PowerState{
			Node: cluster.NodeName(s, id), From: cluster.NodeName(s, from),
			Error: fmt.Sprintf("%s did not respond: %v", cluster.NodeName(s, from), err),
		})
	}
	return out
}
