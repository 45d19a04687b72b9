package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// CaptureStalls is BackupWaits for the states that last until somebody acts, or for hours. A command must not wait silently for
// a restore point then.
func CaptureStalls(s *pb.State, g *pb.Group) message.Text {
	if g == nil {
		return message.Text{}
	}
	isPaused := g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetState() == pb.GroupState_GROUP_STATE_PAUSED
	staysPaused := isPaused && (g.Control == nil || g.Control.Paused)
	if staysPaused || filling(g) || shuttingDown(s) || ClosedVolume(s, g) != "" {
		return BackupWaits(s, g)
	}
	return message.Text{}
}
