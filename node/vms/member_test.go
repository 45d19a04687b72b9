package vms

import (
	"fmt"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
)

// newTestMember returns a member that has only a node ID and a database filled by change.
func newTestMember(node uint64, change func(*pb.State)) *member.Member {
	m := member.New(&agent.Agent{
		ID: &trust.Identity{NodeID: node, NodeName: fmt.Sprintf("s%d", node)}, DB: localdb.New(), Log: zap.NewNop(),
	})
	m.DB.View(change) // no other goroutine uses the state yet
	return m
}
