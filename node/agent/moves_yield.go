package agent

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// formerTargetGrace is how long the target of a yielded attempt gets to stop its process before the next
// attempt is offered. The target refuses an offer while that process exists.
const formerTargetGrace = 3 * time.Second

// yield ends the current attempt of a migration in favor of another operation. It waits until the target is
// ready, because a process that is still starting cannot be stopped immediately.
func (v *moves) yield(ctx context.Context, act cluster.CancelMove) error {
	v.mu.Lock()
	src := v.sources[act.Group]
	ends := src != nil && src.prepared && src.yields == nil && (!src.copies || act.Backup != 0)
	if ends {
		src.yields = &act
	}
	v.mu.Unlock()
	if ends {
		src.Cancel("another operation has priority")
	}
	return v.a.sleep(ctx, agentInterval)
}

// requeue forgets an attempt that has yielded, and returns its migration to the queue if it had left that for a copy.
func (v *moves) requeue(ctx context.Context, act cluster.MoveMachine, backup uint64) error {
	v.a.Log.Info("migration yields to another operation", zap.String("machine", act.Group), zap.Uint64("backup", backup))
	v.mu.Lock()
	v.yieldedAt[act.Group] = v.a.now()
	delete(v.updates, act.Migration)
	v.order = slices.DeleteFunc(v.order, func(id uint64) bool { return id == act.Migration })
	v.mu.Unlock()
	if backup == 0 {
		return nil
	}
	end := &pb.MigrationEnd{Group: act.Group, Id: act.Migration, YieldsTo: backup}
	_, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_MigrationEnd{MigrationEnd: end}})
	return err
}

// awaitFormerTarget waits until formerTargetGrace has passed since an attempt to migrate a VM has yielded.
func (v *moves) awaitFormerTarget(ctx context.Context, name string) error {
	v.mu.Lock()
	at, yielded := v.yieldedAt[name]
	delete(v.yieldedAt, name)
	v.mu.Unlock()
	if left := formerTargetGrace - v.a.since(at); yielded && left > 0 {
		return v.a.sleep(ctx, left)
	}
	return nil
}
