package sim

import (
	"fmt"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
)

// networksCheck verifies that a change of the networks disturbs no VM and no other node, that the cluster adopts no wrong plan, and that
// all nodes have the cluster's plan when a change has ended.
type networksCheck struct {
	w     *world
	ended uint64 // the latest change
}

func (n *node) checkEmptyForNetworks() {
	for _, m := range n.machines {
		if m.executes() {
			n.w.fail("networks", "the networks of %s change while it runs %s", n.name, m.group)
		}
	}
}

func (c *networksCheck) applied(s *pb.State, cmd *pb.Command) {
	u := s.Cluster.GetUpdate()
	if u.GetNetwork() == nil {
		return
	}
	if isWrong(s.NetworkPlan) {
		c.w.fail("networks", "the cluster has adopted a plan that its switch does not carry: %v", s.NetworkPlan.Networks)
	}
	for _, n := range c.w.nodes {
		if down := cmd.GetNodeDown(); down != nil && down.Node != n.id && n.networks.undisturbed && c.w.faults.calmed {
			c.w.fail("networks", "s%d is declared dead because %s is trying other networks", down.Node, n.name)
		}
	}
	for _, at := range u.Nodes {
		if at.Step != pb.UpdateStep_UPDATE_STEP_DONE {
			return
		}
	}
	if c.ended == u.Id {
		return
	}
	c.ended = u.Id
	if u.State == pb.UpdateState_UPDATE_STATE_DONE {
		c.w.done.PlansKept++
	}
	for _, n := range c.w.nodes {
		if !netplan.SameOn(n.name, n.networks.kept, s.NetworkPlan) || n.networks.trial != "" {
			c.w.fail("networks", "change %d has ended, and %s has other networks than the cluster's plan: %+v", u.Id, n.name, n.networks)
		}
	}
}

// left describes a change that has neither ended nor stopped.
func (c *networksCheck) left(s *pb.State) string {
	if u := s.Cluster.GetUpdate(); u.GetNetwork() != nil && u.State == pb.UpdateState_UPDATE_STATE_GOES_ON {
		return fmt.Sprintf("the change of the networks has not ended: %v", u.Nodes)
	}
	return ""
}

// checkLapseForNetworks fails if a node has lost the leader's lease, and so its services, only because another is trying other networks.
func (n *node) checkLapseForNetworks() {
	for _, other := range n.w.nodes {
		if other != n && other.networks.undisturbed && n.w.faults.calmed {
			n.w.fail("networks", "%s loses the leader's lease because %s is trying other networks", n.name, other.name)
		}
	}
}
