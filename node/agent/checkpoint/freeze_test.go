package checkpoint_test

import (
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

func TestCheckpointThatCannotFreezeIsNotCreated(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	r.write(0, 1)
	r.commit(&pb.Command{Kind: &pb.Command_CheckpointCreate{CheckpointCreate: &pb.CheckpointCreate{Group: name, Freeze: true}}})
	if err := r.tend(t.Context()); err == nil || !strings.Contains(r.group().Checkpoints.FailedWhy, "no guest agent") {
		t.Errorf("Tend = %v, reason %q; want a failure that names the guest agent", err, r.group().Checkpoints.FailedWhy)
	}
	r.write(1, 2)
	r.settle()
	if have := cluster.UsableCheckpoints(r.group().Checkpoints); len(have) != 0 {
		t.Errorf("checkpoints = %v, want none", have)
	}
	r.check()
}
