package cluster

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/host/network/netplan"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
	"quorate/quorum"
)

// A change of the servers' networks is an update whose command is a netplan.Trial. It differs from other updates in three ways:
//
//   - The node first gives up the leadership and the witness. If the change cuts it off, the nodes with the VMs must keep the quorum.
//   - It does not stop at a failure. It turns back, and gives the previous plan to the nodes that have the new one.
//   - The plan becomes State.network_plan only when the last node has kept it.

// changesNetworks reports whether a change of the networks is in progress, or has stopped on its way back.
func changesNetworks(s *pb.State) bool {
	u := s.Cluster.GetUpdate()
	return u.GetNetwork() != nil && (u.State == pb.UpdateState_UPDATE_STATE_GOES_ON || u.State == pb.UpdateState_UPDATE_STATE_STOPPED)
}

// canTurnBack reports whether an update changes the networks, and has not failed yet.
func canTurnBack(u *pb.Update) bool { return u.Network != nil && u.Network.Failure == "" }

// mayBeInTrial reports whether a node's networks may change at any moment, so that it must stay drained.
func mayBeInTrial(s *pb.State, node uint64) bool {
	return s.Cluster.GetUpdate().GetNetwork() != nil && updatedNow(s, node).GetStep() == pb.UpdateStep_UPDATE_STEP_COMMAND
}

func (d *Database) checkNetworkChange(want *pb.Update) *pb.Result {
	for _, err := range []error{netplan.Verify(want.Network.Plan), netplan.CheckLimit(time.Duration(want.LimitMs) * time.Millisecond)} {
		if err != nil {
			return refuse(pb.Code_CODE_INVALID, message.OfError(err))
		}
	}
	switch {
	case want.Network.Plan == nil:
		return refuse(pb.Code_CODE_INVALID, catalog.NoNetworkPlan.With())
	case len(d.s.Nodes) == 1:
		return refuse(pb.Code_CODE_REFUSED, catalog.PlanNeedsSecondNode.With())
	case d.s.Quorum.GetMode() == pb.QuorumMode_QUORUM_MODE_DISK_ONLY:
		return refuse(pb.Code_CODE_REFUSED, catalog.PlanNeedsOtherQuorum.With())
	}
	for _, at := range want.Nodes {
		if n := d.s.Nodes[at.Node]; quarantined(n) {
			return refuse(pb.Code_CODE_REFUSED, catalog.UpdateNodeQuarantined.With(n.Name))
		}
	}
	return nil
}

func (d *Database) networkPlanSet(c *pb.Command, k *pb.NetworkPlanSet) *pb.Result {
	if changesNetworks(d.s) {
		return refuse(pb.Code_CODE_REFUSED, catalog.NetworksAreChanging.With())
	}
	if err := netplan.Verify(k.GetPlan()); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	if !proto.Equal(d.s.NetworkPlan, k.GetPlan()) {
		d.adoptPlan(c, k.GetPlan())
	}
	return ok()
}

func (d *Database) adoptPlan(c *pb.Command, plan *netplan.Plan) {
	d.s.NetworkPlan = proto.CloneOf(plan)
	event := catalog.NetworkPlanKept
	if plan == nil {
		event = catalog.NetworkPlanRemoved
	}
	d.event(c, d.s.Cluster.Name, event.With())
	d.findNetworks(c)
}

// plannedUse returns what a subnet carries by the plan, or "".
func plannedUse(s *pb.State, subnet string) string {
	for _, n := range s.NetworkPlan.GetNetworks() {
		if n.Subnet == subnet {
			return netplan.UseOf(n.Name)
		}
	}
	return ""
}

// updateProved succeeds if a node that is trying other networks, or an image, is a full member.
func (d *Database) updateProved(k *pb.UpdateProved) *pb.Result {
	at, n := updatedNow(d.s, k.GetNode()), d.s.Nodes[k.GetNode()]
	if at == nil || n == nil || d.s.Cluster.Update.Id != k.Id || !at.Begun || at.Runs != k.Run {
		return refuse(pb.Code_CODE_STALE, catalog.UpdateAdvanced.With())
	}
	if n.ImageTrial != nil {
		return imageProved(n, k)
	}
	if why := unhealthyReason(d.s, n); !why.IsZero() {
		return refuse(pb.Code_CODE_REFUSED, why)
	}
	return ok()
}

// turnBack replaces the nodes of a failed change by those that it has touched, the latest first.
func (d *Database) turnBack(c *pb.Command, why message.Text) {
	u := d.s.Cluster.Update
	u.Network.Failure, u.Network.CodedFailure = d.split(why)
	d.event(c, d.s.Cluster.Name, catalog.NetworkChangeFailed.With(why))
	u.Nodes = slices.DeleteFunc(u.Nodes, func(n *pb.UpdateNode) bool {
		return n.Step == pb.UpdateStep_UPDATE_STEP_WAITS || n.Step == pb.UpdateStep_UPDATE_STEP_SKIPPED ||
			n.Step == pb.UpdateStep_UPDATE_STEP_DONE && mutant.On("earlier nodes keep a failed plan")
	})
	slices.Reverse(u.Nodes)
	for _, n := range u.Nodes {
		n.Begun, n.SinceMs = false, max(c.AtMs, 1)
		switch {
		case n.Step == pb.UpdateStep_UPDATE_STEP_DRAIN: // it only needs its VMs back
			n.Step = pb.UpdateStep_UPDATE_STEP_WELL
		case n.Step == pb.UpdateStep_UPDATE_STEP_COMMAND: // only the node knows whether it has kept the plan
		case n.Step == pb.UpdateStep_UPDATE_STEP_WELL && draining(d.s.Nodes[n.Node]):
			n.Step = pb.UpdateStep_UPDATE_STEP_DRAIN
		default:
			n.Step, n.Kept = pb.UpdateStep_UPDATE_STEP_WAITS, false
		}
	}
	d.endNetworkChange(c)
}

// endNetworkChange does nothing while a node is left.
func (d *Database) endNetworkChange(c *pb.Command) {
	u := d.s.Cluster.Update
	if updateAt(u) != nil {
		return
	}
	u.EndedMs = max(c.AtMs, 1)
	if canTurnBack(u) {
		u.State = pb.UpdateState_UPDATE_STATE_DONE
		d.adoptPlan(c, u.Network.Plan)
		return
	}
	u.State = pb.UpdateState_UPDATE_STATE_CANCELLED
	d.event(c, d.s.Cluster.Name, catalog.NetworkChangeUndone.With())
}

// mustYieldQuorum reports whether a node is next to change its networks or its image.
func mustYieldQuorum(s *pb.State, node uint64) bool {
	step := updatedNow(s, node).GetStep()
	isNext := step == pb.UpdateStep_UPDATE_STEP_DRAIN && drained(s.Nodes[node]) || step == pb.UpdateStep_UPDATE_STEP_COMMAND
	canYield := len(s.Nodes) > 1 && s.Quorum.GetMode() != pb.QuorumMode_QUORUM_MODE_DISK_ONLY
	return isNext && (changesNetworks(s) || changesImages(s) && canYield) && !mutant.On("the leader changes its networks")
}

// mustYieldWitness reports whether such a node hosts the witness. It passes that to the leader by itself.
func mustYieldWitness(s *pb.State, node uint64) bool {
	return mustYieldQuorum(s, node) && HasWitness(s.Quorum) && s.Quorum.WitnessHost == node
}

// yieldLeadership returns the transfer to another node, if the leader is next to change its networks.
func yieldLeadership(in Input) []quorum.Change {
	if !mustYieldQuorum(in.State, in.Self) || in.Leader != in.Self {
		return nil
	}
	for _, n := range SortedNodes(in.State) {
		if n.Id != in.Self && n.State == pb.NodeState_NODE_STATE_UP && in.CaughtUp[n.Id] && slices.Contains(in.Conf.Voters, n.Id) {
			return []quorum.Change{{Kind: quorum.Transfer, ID: n.Id}}
		}
	}
	return nil
}
