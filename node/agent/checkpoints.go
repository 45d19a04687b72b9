package agent

import (
	"context"
	"path/filepath"

	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/agent/checkpoint"
	"quorate/resources/vm"
)

// newCheckpoints creates the worker for the checkpoints of this node's VMs.
func (a *Agent) newCheckpoints() *checkpoint.Worker {
	w := &checkpoint.Worker{Node: a, DB: a.DB, Clock: a.clock(), Folders: a.World.Checkpoints}
	if w.Folders != nil {
		return w
	}
	w.PutBack = a.putBack
	w.Folders = checkpoint.Server{
		Machine: func(group string) *vm.Machine {
			if mc, is := a.Machine(group).(*vm.Machine); is && !mc.Gone() {
				return mc
			}
			return nil
		},
		SavedBy: func(ctx context.Context, s vm.Settings, folder string) (*pb.SavedBy, error) {
			if err := a.checkStateSpace(folder, filepath.Base(filepath.Dir(folder)), s.MemoryMiB); err != nil {
				return nil, err
			}
			return a.World.Machines.SavedBy(ctx, s)
		},
		Discard: func(folder string, e trash.Entry, fill func(string) error) {
			// The revert is committed, so a broken trash must not prevent the VM from starting.
			volume := filepath.Base(filepath.Dir(folder))
			if id, err := a.Discard(volume, e, fill); id == "" && err != nil {
				a.noteTrash(volume, catalog.TrashFailed.With(e, volume, message.OfError(err)))
			}
		},
	}
	return w
}
