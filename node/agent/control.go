package agent

import (
	"context"
	"errors"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/hold"
)

// control resets, pauses or resumes a VM, and commits the result.
func (a *Agent) control(ctx context.Context, act cluster.ControlMachine) error {
	hold.At(ctx, cluster.OperationName(act.Operation), act.Group)
	wanted := false
	a.DB.View(func(s *pb.State) { wanted = act.Wanted(s) })
	mc := a.Machine(act.Group)
	if mc == nil || !wanted {
		return nil
	}
	err := a.callWithTimeout(ctx, startTimeout, func(ctx context.Context) error { return a.executeControl(ctx, mc, act) })
	fault := ""
	if err != nil {
		fault = err.Error()
	}
	return errors.Join(err, a.proposeUntilDecided(ctx, act.End(fault)))
}

func (a *Agent) executeControl(ctx context.Context, mc Machine, act cluster.ControlMachine) error {
	switch act.Operation {
	case pb.Operation_OPERATION_PAUSE:
		return mc.Pause(ctx)
	case pb.Operation_OPERATION_RESUME:
		a.guests.markClockLate(mc)
		return mc.Cont(ctx)
	}
	// The action is repeated until its end is committed, and a guest must not be reset again while it boots.
	if last, _ := a.resets.Swap(act.Group, act.ID); last == act.ID {
		return nil
	}
	err := mc.Reset(ctx)
	if err != nil {
		a.resets.Delete(act.Group)
	}
	return err
}
