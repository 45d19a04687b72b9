package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
)

// GuestShutDown returns the report that the guest of a VM has shut down without having been asked
// to. The VM stays off, or the cluster starts it again.
func GuestShutDown(group string, node, epoch uint64, staysOff bool) *pb.Command {
	detail := catalog.GuestShutDownRestarts.With()
	if staysOff {
		detail = catalog.GuestShutDownStaysOff.With()
	}
	return &pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{
		Name: group, ShutDown: true, StaysOff: staysOff,
		Status: &pb.GroupStatus{
			State: pb.GroupState_GROUP_STATE_OFFLINE, Node: node, Epoch: epoch, Detail: detail.String(), CodedDetail: messagepb.Of(detail),
			Ending: pb.Ending_ENDING_GUEST,
		},
	}}}
}

// shutDown handles a VM whose guest has shut down. A restart is delayed as after a failure, because some
// guests shut down on every boot.
func (d *Database) shutDown(c *pb.Command, g *pb.Group, staysOff bool) {
	switch {
	case g.Desire != pb.Desire_DESIRE_STARTED, Restarting(g):
	case staysOff:
		d.forgetHeld(g.Name)
		g.Desire = pb.Desire_DESIRE_STOPPED
		g.HardStop = false
		g.StopTimeoutMs = 0
		g.Restarts = 0
		g.NotBeforeMs = 0
	default:
		g.Restarts, g.NotBeforeMs = 1, c.AtMs+restartDelay
	}
}
