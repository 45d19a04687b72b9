package relocate

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
)

// cancelStorageMove cancels a VM's storage move, and reports its progress until it has ended.
func cancelStorageMove(ctx context.Context, m *member.Member, name string, send func(*apipb.StorageUpdate) error) error {
	g, err := m.Agent.GroupNow(ctx, name)
	if err != nil {
		return connect.NewError(connect.CodeNotFound, err)
	}
	if g.StorageMove.GetStep() != pb.StorageStep_STORAGE_STEP_COPYING {
		return rpcerr.Refused(catalog.NoStorageMove.Err(name))
	}
	if _, err := m.Propose(ctx, cluster.StorageFailed(name, g.StorageMove.Id, catalog.AdministratorCancelled.With())); err != nil {
		return err
	}
	return followStorageMove(ctx, m, name, g.StorageMove.Id, send)
}

// followStorageMove sends the status of a storage move until it has ended.
func followStorageMove(ctx context.Context, m *member.Member, name string, move uint64, send func(*apipb.StorageUpdate) error) error {
	tick := time.NewTicker(agent.ProgressInterval)
	defer tick.Stop()
	var last *apipb.StorageUpdate
	for {
		up, err := storageUpdate(ctx, m, name, move)
		if err != nil {
			m.DB.View(func(s *pb.State) { up = endedStorageMove(s, name, move, last) })
			if up == nil {
				return err
			}
		}
		last = up
		if err := send(up); err != nil || up.Done {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// endedStorageMove returns the result of a storage move whose record was replaced by the VM's next one, or removed with the
// VM. last is the previous update. It returns nil if the move's task is no longer known.
func endedStorageMove(s *pb.State, name string, move uint64, last *apipb.StorageUpdate) *apipb.StorageUpdate {
	for _, t := range s.EndedTasks {
		if t.Operation == pb.Operation_OPERATION_STORAGE_MOVE && t.Machine == name && t.Ref == move && last != nil {
			moved := last.Moved || t.Outcome == pb.TaskOutcome_TASK_OUTCOME_DONE
			return &apipb.StorageUpdate{Name: name, From: last.From, To: last.To, Phase: "over", Done: true, Moved: moved, Reason: t.Reason}
		}
	}
	return nil
}

// storageUpdate returns the status of a storage move, with the progress reported by the VM's owner.
func storageUpdate(ctx context.Context, m *member.Member, name string, move uint64) (up *apipb.StorageUpdate, err error) {
	var owner uint64
	m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		mv := g.GetStorageMove()
		if mv.GetId() != move {
			err = rpcerr.NotFound(catalog.StorageMoveSuperseded.Err(name))
			return
		}
		owner = g.Owner
		up = &apipb.StorageUpdate{Name: name, From: mv.From, To: mv.To, Moved: mv.Moved, Reason: mv.Reason}
		switch mv.Step {
		case pb.StorageStep_STORAGE_STEP_COPYING:
			up.Phase = "waiting"
			if mv.Begun {
				up.Phase = "copying"
			}
		case pb.StorageStep_STORAGE_STEP_CLEANING:
			up.Phase = "cleaning"
		case pb.StorageStep_STORAGE_STEP_UNDOING:
			up.Phase = "undoing"
		default:
			up.Phase, up.Done = "over", true
		}
	})
	if err == nil && up.Phase == "copying" {
		up.Copied, up.Total = storageProgress(ctx, m, owner, name, move)
	}
	return up, err
}

// storageProgress asks a node how much it has copied. It returns zeros if the node does not respond.
func storageProgress(ctx context.Context, m *member.Member, node uint64, name string, move uint64) (done, total int64) {
	if node == m.ID.NodeID {
		return m.Agent.Storage.Progress(name, move)
	}
	r, end, err := m.RemoteTo(node)
	if err != nil {
		return 0, 0
	}
	defer end()
	ctx, cancel := context.WithTimeout(ctx, localdb.ReadTimeout)
	defer cancel()
	res, err := r.StorageProgress(ctx, connect.NewRequest(&apipb.StorageProgressRequest{Name: name, Move: move}))
	if err != nil {
		return 0, 0
	}
	return res.Msg.Copied, res.Msg.Total
}
