package agent

import (
	"context"
	"path/filepath"

	"quorate/cluster/checkpoint"
	pb "quorate/cluster/clusterpb"
	"quorate/resources/vm"
)

// newCheckpoints makes the worker for the checkpoints of this node's machines.
func (a *Agent) newCheckpoints() *checkpoint.Worker {
	w := &checkpoint.Worker{Node: a, DB: a.DB, Clock: a.clock(), Folders: a.World.Checkpoints}
	if w.Folders != nil {
		return w
	}
	w.Folders = checkpoint.Server{
		Machine: func(group string) *vm.Machine {
			if mc, is := a.Machine(group).(*vm.Machine); is && !mc.Gone() {
				return mc
			}
			return nil
		},
		SavedBy: func(ctx context.Context, s vm.Settings, folder string) (*pb.SavedBy, error) {
			if err := a.roomFor(folder, filepath.Base(filepath.Dir(folder)), s.MemoryMiB); err != nil {
				return nil, err
			}
			return a.World.Machines.SavedBy(ctx, s)
		},
	}
	return w
}
