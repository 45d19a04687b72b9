package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

// A disarmed cluster does nothing without a request: it does not declare nodes dead, fence them, or take
// over, start or restart groups, and it pauses drains and load balancing. Running VMs and operations
// continue. A node without any lease still holds its VMs, and one without the leader's stops its services and addresses.
// Quorum is maintained, but no vote is taken away. A volume whose coordinator has reported that it stopped
// gets a new coordinator, because the VMs of all nodes would wait for it.
//
// The leader counts the remaining time by its own clock, so no two clocks are compared. It commits the
// remaining time periodically, and a new leader continues from there. Without a leader the countdown is
// paused, which is harmless because no decisions are made.

const (
	// DisarmedAtMost is the longest time for which a cluster can be disarmed by one command.
	DisarmedAtMost = 24 * time.Hour
	// disarmGrain is how often the remaining time is committed.
	disarmGrain = 30 * time.Second
)

func disarmed(s *pb.State) *pb.Disarmed { return s.GetCluster().GetDisarmed() }

func (d *Database) disarm(c *pb.Command, k *pb.Disarm) *pb.Result {
	length := time.Duration(k.ForMs) * time.Millisecond
	if k.ForMs <= 0 || k.ForMs > DisarmedAtMost.Milliseconds() {
		return refuse(pb.Code_CODE_INVALID, catalog.DisarmTooLong.With(DisarmedAtMost, length))
	}
	d.s.Cluster.Disarms++
	d.s.Cluster.Disarmed = &pb.Disarmed{Id: d.s.Cluster.Disarms, LeftMs: k.ForMs, SinceMs: max(c.AtMs, 1), Why: k.Why}
	d.event(c, d.s.Cluster.Name, catalog.ClusterDisarmed.With(length, withReason(message.Plain(k.Why))))
	return ok()
}

func (d *Database) disarmLeft(k *pb.DisarmLeft) *pb.Result {
	x := disarmed(d.s)
	if x == nil || x.Id != k.Id {
		return refuse(pb.Code_CODE_STALE, catalog.NoLongerDisarmed.With())
	}
	x.LeftMs = min(x.LeftMs, max(k.LeftMs, 0))
	return ok()
}

func (d *Database) arm(c *pb.Command, k *pb.Arm) *pb.Result {
	x := disarmed(d.s)
	switch {
	case x == nil && k.Id == 0:
		return refuse(pb.Code_CODE_REFUSED, catalog.NotDisarmed.With())
	case x == nil, k.Id != 0 && x.Id != k.Id:
		return refuse(pb.Code_CODE_STALE, catalog.NoLongerDisarmed.With())
	}
	d.s.Cluster.Disarmed = nil
	var silent []string
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		if n := d.s.Nodes[id]; n.Held != "" {
			silent = append(silent, n.Name+" ("+n.Held+")")
			n.Held = ""
		}
	}
	how := catalog.BecauseTimeExpired.With()
	if k.Id == 0 {
		how = catalog.ByAnAdministrator.With()
	}
	level := Info
	if len(silent) > 0 {
		level = Warning
	}
	d.eventAt(c, level, d.s.Cluster.Name, catalog.ClusterArmed.With(how, withNames(catalog.ListWillActOn.With(), silent)))
	return ok()
}

// nodeHeld records that a node would be declared dead if the cluster were not disarmed.
func (d *Database) nodeHeld(c *pb.Command, k *pb.NodeHeld) *pb.Result {
	n := d.s.Nodes[k.Node]
	switch {
	case n == nil || n.Epoch != k.Epoch || n.State != pb.NodeState_NODE_STATE_UP || disarmed(d.s) == nil:
		return refuse(pb.Code_CODE_STALE, catalog.NodeNotHeld.With(k.Node, k.Epoch))
	case n.Held == "" && k.Reason != "":
		d.event(c, n.Name, catalog.NodeHeld.With(n.Name, k.CodedReason.Text(k.Reason)))
	case n.Held != "" && k.Reason == "":
		d.event(c, n.Name, catalog.NodeHeldHealthy.With(n.Name))
	}
	n.Held = k.Reason
	return ok()
}

// allowStart records that an administrator requested the start of a VM, which is allowed while
// the cluster is disarmed.
func (d *Database) allowStart(g *pb.Group) { g.Asked = disarmed(d.s).GetId() }

// StartHeld returns why a VM cannot start on its owner now, or an empty text.
func StartHeld(s *pb.State, g *pb.Group) message.Text {
	switch n := s.Nodes[g.Owner]; {
	case g.Type == TypeCluster:
		return message.Text{}
	case !shutdownHolds(s, g).IsZero():
		return shutdownHolds(s, g)
	case drained(n):
		return catalog.NodeIsDrained.With(n.Name)
	case disarmed(s) != nil && g.Asked != disarmed(s).Id:
		return catalog.BecauseDisarmed.With()
	}
	if claim, held := blockingClaim(s, g.Name, opStart); held {
		return claim.describe()
	}
	return cmp.Or(replicaHolds(s, g.Name), placing{s: s}.barsStart(g), startsAfter(s, g))
}

// countdown holds the end of the disarm period, by the leader's clock.
type countdown struct {
	id   uint64
	ends time.Time
}

// disarmed reports whether the cluster is disarmed, and returns the commands that record the remaining time.
func (c *Controller) disarmed(in Input) (held bool, out []*pb.Command) {
	x := disarmed(in.State)
	if x == nil {
		return false, nil
	}
	if c.disarm.id != x.Id {
		c.disarm = countdown{x.Id, in.Now.Add(time.Duration(x.LeftMs) * time.Millisecond)}
	}
	left := c.disarm.ends.Sub(in.Now)
	switch {
	case left <= 0:
		out = append(out, &pb.Command{Kind: &pb.Command_Arm{Arm: &pb.Arm{Id: x.Id}}})
	case time.Duration(x.LeftMs)*time.Millisecond-left >= disarmGrain:
		out = append(out, &pb.Command{Kind: &pb.Command_DisarmLeft{DisarmLeft: &pb.DisarmLeft{Id: x.Id, LeftMs: left.Milliseconds()}}})
	}
	return true, out
}

// withhold replaces the decision to declare a node dead with a NodeHeld record while the cluster is disarmed.
func withhold(n *pb.Node, decided []*pb.Command) []*pb.Command {
	out := decided[:0]
	reason := message.Text{}
	for _, cmd := range decided {
		if down := cmd.GetNodeDown(); down != nil {
			reason = down.CodedReason.Text(down.Reason)
			continue
		}
		out = append(out, cmd)
	}
	if reason.IsZero() != (n.Held == "") {
		out = append(out, &pb.Command{Kind: &pb.Command_NodeHeld{NodeHeld: &pb.NodeHeld{
			Node: n.Id, Epoch: n.Epoch, Reason: reason.String(),
			CodedReason: messagepb.Of(reason),
		}}})
	}
	return out
}
