package clusterd

import (
	"quorate/cluster/answer"
	pb "quorate/cluster/clusterpb"
)

// usesDisk returns what the cluster uses a LUN for, or "" if it is unused.
func (n *Node) usesDisk(id string) (use string) {
	if m := n.current(); m != nil {
		m.agent.DB.View(func(s *pb.State) { use = answer.UsedDisks(s)[id] })
	}
	return use
}
