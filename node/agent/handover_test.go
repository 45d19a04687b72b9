package agent

import (
	"testing"
	"testing/synctest"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/csv"
	"quorate/node/localdb"
)

func TestLastingPauseDelaysRequestsOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Agent{Ctx: t.Context(), DB: localdb.New()}
		status := &pb.VolumeStatus{State: "paused", Reason: string(csv.ReasonNoCoordinator)}
		volume := &pb.Volume{Name: "Volume1", Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{1: status}}
		coordinator := &pb.Node{State: pb.NodeState_NODE_STATE_UP}
		a.DB.View(func(s *pb.State) {
			s.Nodes = map[uint64]*pb.Node{1: coordinator}
			s.Volumes = map[string]*pb.Volume{volume.Name: volume}
		})
		wantDelay := func(when string, want time.Duration) {
			t.Helper()
			began := time.Now()
			if a.CloneAfterHandovers() == nil {
				t.Errorf("%s: the request got no state", when)
			}
			if got := time.Since(began); got != want {
				t.Errorf("%s: the request waited %v, want %v", when, got, want)
			}
		}
		wantDelay("in a handover", handoverLimit)
		wantDelay("in the same handover", 0)
		volume.Epoch++
		wantDelay("in the next handover", handoverLimit)
		volume.Epoch++
		coordinator.State = pb.NodeState_NODE_STATE_DOWN
		wantDelay("without a coordinator", 0)
		coordinator.State = pb.NodeState_NODE_STATE_UP
		status.Reason = string(csv.ReasonWithdrawn)
		wantDelay("in another kind of pause", 0)
	})
}
