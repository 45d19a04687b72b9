package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Planned actions are reported as info events, so that routine maintenance sends no notifications. This affects only what is
// reported. A node that stops as planned needs the same proofs as any other before its groups and volumes get another owner.

// plannedFormat is the format from which planned actions are info events, and faults of system disks are recorded.
const plannedFormat = 16

// ReasonDrainedStop is the down reason of a node that stopped while it was drained.
const ReasonDrainedStop = "it stopped after it was drained"

// warningUnlessPlanned returns the level Info for a planned action, and otherwise Warning.
func (d *Database) warningUnlessPlanned(planned bool) string {
	if planned && FormatOf(d.s) >= plannedFormat {
		return Info
	}
	return Warning
}

// warningUnlessAsked is warningUnlessPlanned for the events that were warnings until IncidentFormat.
func (d *Database) warningUnlessAsked(asked bool) string {
	return d.warningUnlessPlanned(asked && FormatOf(d.s) >= IncidentFormat)
}

// stopIsPlanned reports whether a node that goes down was expected to: it is drained, so that nothing fails with it, or it has
// stopped in order to leave the cluster. A drained node that is declared dead while it still answers has a fault.
func stopIsPlanned(s *pb.State, n *pb.Node, k *pb.NodeDown) bool {
	return FormatOf(s) >= plannedFormat && (drained(n) && (k.Silent || k.SaidStopped) || n.Leaving && k.SaidStopped)
}

// stoppedAsPlanned reports whether a node is down after a planned stop.
func stoppedAsPlanned(n *pb.Node) bool { return n.GetFence().GetPlanned() }

// reportDown adds the event that a node went down, and begins the record of its failover unless the stop was planned.
func (d *Database) reportDown(c *pb.Command, n *pb.Node, k *pb.NodeDown) {
	if !stopIsPlanned(d.s, n, k) {
		d.event(c, n.Name, catalog.NodeDown.With(n.Name, k.CodedReason.Text(k.Reason)))
		d.recordLoss(c, n, k)
		return
	}
	reason := catalog.StoppedAfterDrain.With()
	n.Fence.Planned = true
	n.Fence.Reason, n.Fence.CodedReason = reason.String(), d.coded(reason)
	if n.Leaving {
		n.Fence.Reason, n.Fence.CodedReason = d.split(catalog.StoppedInOrderToLeave.With())
	}
	d.event(c, n.Name, catalog.NodeStopped.With(n.Name, n.Fence.CodedReason.Text(n.Fence.Reason)))
}

// reportUnmonitored adds the event that the clusterd of a node has become silent.
func (d *Database) reportUnmonitored(c *pb.Command, n *pb.Node) {
	if FormatOf(d.s) >= plannedFormat && n.Facts.GetStopping() {
		d.event(c, n.Name, catalog.NodeUnmonitoredStopped.With(n.Name))
		return
	}
	d.event(c, n.Name, catalog.NodeUnmonitored.With(n.Name))
}

// The reasons of package csv for which a volume is paused whenever it is attached or gets another coordinator.
const (
	pausedForCoordinator = "waiting for the coordinator"
	pausedForGrace       = "the new coordinator is waiting for nodes that have not reconnected"
)

// routineAccess reports whether a status of a volume on a node also occurs when nothing has failed. If a failure causes such a
// pause, or the pause lasts, other events report that: a node is declared dead, or blocks the volume.
func routineAccess(st *pb.VolumeStatus) bool {
	return st.State == Repairing || st.State == "paused" && (st.Reason == pausedForCoordinator || st.Reason == pausedForGrace)
}

// anyInMaintenance reports whether a node is drained, is being drained, or is getting its groups back.
func anyInMaintenance(s *pb.State) bool {
	for _, n := range s.Nodes {
		if draining(n) || n.Returning != nil {
			return true
		}
	}
	return false
}

// ShutsDown reports whether a node has announced its shutdown and is drained for it. When its clusterd is then told to stop, it
// stops everything on the node and reports that, so that the other nodes need not fence it.
func ShutsDown(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_UP && drained(n) && (n.Drain.Shutdown || n.Drain.Stops) && n.Drain.Epoch == n.Epoch
}

// resumeAfterRestart ends a drain for a shutdown when noded was restarted and the server was not, which the leader cannot see (see
// rebooted). A new epoch alone is not enough: the node may have lost its lease while it was still shutting down.
func resumeAfterRestart(s *pb.State, me *pb.Node, l Local) []Action {
	restarted := l.KeeperStartedMS > me.Drain.GetSinceMs() && me.Epoch != me.Drain.GetEpoch()
	if !me.Drain.GetShutdown() || !restarted || factsOutdated(me, l) || !l.Lease || disarmed(s) != nil {
		return nil
	}
	resume := &pb.NodeResume{Node: me.Id, Failback: true}
	return []Action{Report{What: "resume", Command: &pb.Command{Kind: &pb.Command_NodeResume{NodeResume: resume}}}}
}
