package agent

import (
	"context"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

// detachTimeout limits one attempt to remove attached disks.
const detachTimeout = 30 * time.Second

// Detach removes the disks that a task has attached to a VM on this node. It retries until they or the VM's process are gone,
// because the VM can neither be saved nor migrated with them.
func (a *Agent) Detach(ctx context.Context, name string, task uint64) error {
	for {
		err := a.detachOnce(ctx, name, func(id uint64) bool { return id == task })
		if err == nil || a.Ctx.Err() != nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(time.Second)
	}
}

func (a *Agent) detachOnce(ctx context.Context, name string, which func(task uint64) bool) error {
	mc, runs := a.Machine(name).(*vm.Machine)
	if !runs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, detachTimeout)
	defer cancel()
	if err := mc.Detach(ctx, which); err != nil && !mc.Gone() {
		return catalog.DetachFailed.Err(name, err)
	}
	return nil
}

// releaseClaim first removes the disks of an attachment whose holder is gone.
func (a *Agent) releaseClaim(ctx context.Context, act cluster.ReleaseClaim) error {
	attachedTo := ""
	a.DB.View(func(s *pb.State) {
		if t := cluster.TaskByID(s, act.Task); t.GetOperation() == pb.Operation_OPERATION_ATTACH {
			attachedTo = t.Machine
		}
	})
	if attachedTo != "" && !a.Claims.Tokens()[act.Token] {
		if err := a.detachOnce(ctx, attachedTo, func(id uint64) bool { return id == act.Task }); err != nil {
			return err
		}
	}
	return a.Claims.Release(ctx, act)
}
