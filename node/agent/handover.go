package agent

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/csv"
)

// handoverLimit is how long requests wait for one handover. It usually takes less than half a second.
const handoverLimit = 5 * time.Second

// handover is a pause of a volume for a change of its coordinator.
type handover struct {
	epoch, moveTo uint64
	// noticed is when a request first met it.
	noticed time.Time
}

// ViewAfterHandovers is DB.View at a moment when no volume is paused for a change of its coordinator. The cluster makes such changes by
// itself, so a request must neither fail for them nor overlook the volume. A pause that outlasts handoverLimit delays no further request.
func (a *Agent) ViewAfterHandovers(view func(*pb.State)) {
	for {
		next := a.DB.Next()
		var left time.Duration
		a.DB.View(func(s *pb.State) {
			if left = a.handoverTimeLeft(s); left == 0 {
				view(s)
			}
		})
		if left == 0 {
			return
		}
		_ = a.clock().Wait(a.Ctx, left, next, nil) // no time is left once the agent has stopped
	}
}

// CloneAfterHandovers returns a copy of what ViewAfterHandovers shows.
func (a *Agent) CloneAfterHandovers() (clone *pb.State) {
	a.ViewAfterHandovers(func(s *pb.State) { clone = proto.CloneOf(s) })
	return clone
}

func (a *Agent) handoverTimeLeft(s *pb.State) (left time.Duration) {
	for _, v := range s.Volumes {
		if isHandedOver(s, v) && a.Ctx.Err() == nil {
			left = max(left, handoverLimit-a.since(a.noticeHandover(v)))
		}
	}
	return left
}

func isHandedOver(s *pb.State, v *pb.Volume) bool {
	if s.Nodes[v.Coordinator].GetState() != pb.NodeState_NODE_STATE_UP {
		return false
	}
	for _, status := range v.Status {
		reason := csv.Reason(status.Reason)
		if status.State == csv.Paused.String() && (reason == csv.ReasonNoCoordinator || reason == csv.ReasonGrace) {
			return true
		}
	}
	return false
}

// noticeHandover returns when a request first met the current handover of a volume.
func (a *Agent) noticeHandover(v *pb.Volume) time.Time {
	stored, _ := a.handovers.Load(v.Name)
	h, known := stored.(handover)
	if !known || h.epoch != v.Epoch || h.moveTo != v.MoveTo {
		h = handover{epoch: v.Epoch, moveTo: v.MoveTo, noticed: a.now()}
		a.handovers.Store(v.Name, h)
	}
	return h.noticed
}
