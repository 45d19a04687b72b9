package answer

import (
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

// DrainForces maps the values of --force to the action for groups that cannot be moved.
var DrainForces = map[string]pb.DrainForce{
	"wait": pb.DrainForce_DRAIN_FORCE_UNSPECIFIED, "stop": pb.DrainForce_DRAIN_FORCE_STOP, "save": pb.DrainForce_DRAIN_FORCE_SAVE,
}

// Disarm describes the disarmed state of the cluster, or returns nil if the cluster is armed.
func Disarm(s *pb.State) *apipb.DisarmInfo {
	x := s.GetCluster().GetDisarmed()
	if x == nil {
		return nil
	}
	return &apipb.DisarmInfo{LeftMs: x.LeftMs, SinceMs: x.SinceMs, Why: x.Why}
}

// Drain adds a node's drain, the groups returning to it, and its quarantine to out.
func Drain(s *pb.State, n *pb.Node, out *apipb.NodeInfo) {
	out.Held = withoutDuration(n.Held)
	until, why := cluster.Quarantine(n)
	out.QuarantinedUntilMs = until
	if until != 0 && out.State == "up" && n.Drain == nil {
		out.State = "quarantined"
		out.Reason, out.CodedReason = why.String(), messagepb.Of(why)
	}
	out.Returning = slices.Concat(n.Returning.GetGroups(), n.Returning.GetVolumes())
	d := n.Drain
	if d == nil {
		return
	}
	info := &apipb.DrainInfo{
		State: "draining", SinceMs: d.SinceMs, Why: d.Why, Force: "wait", Shutdown: d.Shutdown, Waits: d.Waits, CodedWaits: d.CodedWaits,
		Away: slices.Concat(d.Away, d.AwayVolumes), Held: d.Held,
	}
	for word, force := range DrainForces {
		if force == d.Force {
			info.Force = word
		}
	}
	if d.DoneMs != 0 {
		info.State = "drained"
	} else {
		info.Left = cluster.Undrained(s, n)
	}
	out.Drain = info
	if out.State == "up" {
		out.State = info.State
		out.Reason, out.CodedReason = d.Waits, d.CodedWaits
	}
}
