package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/localdb"
)

func TestPowerCutWaitsForLateWritesWhereAKeyRemains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &Agent{DB: localdb.New(), wake: make(chan struct{})}
		fence := &pb.Fence{Epoch: 1, Disks: []string{"a", "b"}}
		a.DB.View(func(s *pb.State) {
			s.Nodes = map[uint64]*pb.Node{2: {State: pb.NodeState_NODE_STATE_DOWN, Fence: fence}}
		})
		for i, want := range []time.Duration{lateWriteLimit, 0} {
			fence.Proofs = append(fence.Proofs, &pb.Proof{Kind: pb.ProofKind_PROOF_KIND_KEYS_REMOVED, Disk: fence.Disks[i]})
			began := time.Now()
			err := a.awaitLateWrites(t.Context(), cluster.SwitchOff{Node: 2, Epoch: 1})
			if got := time.Since(began); err != nil || got != want {
				t.Errorf("with %d of 2 keys removed: waited %v, %v, want %v", i+1, got, err, want)
			}
		}
	})
}
