package member

import (
	"context"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// revertPatience is how long a change waits for the last step of a revert, which writes a few small files.
const revertPatience = 30 * time.Second

// UntilRevertIsWritten waits until the directory of a VM on this node has its last revert. The task of a revert ends at its commit,
// and the owner then rewrites the settings with a new generation ID: a change meanwhile would undo that, or be lost.
func (m *Member) UntilRevertIsWritten(ctx context.Context, name, folder string) error {
	var top, reverted uint64
	m.DB.View(func(s *pb.State) {
		cp := s.Groups[name].GetCheckpoints()
		top, reverted = cp.GetTop(), cp.GetReverted()
	})
	if reverted == 0 || top != reverted {
		return nil
	}
	deadline := time.After(revertPatience)
	for {
		// With an index that cannot be read, the owner does not rewrite the settings either.
		if index, err := m.Agent.Checkpoints.Folders.Index(ctx, folder); err != nil || index.GetReverted() == reverted {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-deadline:
			return rpcerr.Refused(catalog.CheckpointIndexPending.Err(name))
		case <-time.After(LanePoll):
		}
	}
}
