package protect

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/fill"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
)

// Starter has the calls that start a restored VM.
type Starter interface {
	VmStart(context.Context, *connect.Request[apipb.VmStartRequest]) (*connect.Response[apipb.VmStartResponse], error)
	BackupUnlock(context.Context, *connect.Request[apipb.BackupUnlockRequest]) (*connect.Response[apipb.BackupUnlockResponse], error)
}

func (p stored) fillSource() *pb.FillSource {
	return &pb.FillSource{Target: p.target.Name, Directory: p.directory, Point: p.ID}
}

// checkStart returns an error if a VM cannot run before its disks are restored.
func (h *Handlers) checkStart(r reading, req *apipb.BackupRestoreRequest, to *apipb.BackupUpdate) error {
	switch {
	case req.Start == nil:
		return nil
	case h.Starter == nil:
		return rpcerr.Refusedf("this node cannot start a VM during its restore")
	case to.Replaces && r.m.TrashKeep() == 0:
		return rpcerr.Refusedf("the trash is off, so the disks of %s would be deleted before the restore point is known to be intact: "+
			"leave --start out, or restore under another name with --as", to.Name)
	}
	return fill.Check(r.m.DB, req.Start.Bandwidth)
}

// checkPlace refuses a node that does not exist, and a start of a VM that is too large.
func (r reading) checkPlace(p vm.FromPoint, req *apipb.BackupRestoreRequest, to *apipb.BackupUpdate) error {
	if req.Start == nil {
		_, err := r.m.WishOf(req.Place)
		return err
	}
	settings, _, _, err := p.Settings()
	if err != nil {
		return withRPCCode(err)
	}
	return r.m.CheckEarlyStart(to.Name, settings, req.Place)
}

// startAndCopy starts a VM whose disks are staged, and streams the progress of their copy.
func (h *Handlers) startAndCopy(ctx context.Context, r reading, req *apipb.BackupRestoreRequest, to *apipb.BackupUpdate) error {
	if !r.m.Known(to.Name) {
		return fmt.Errorf("%s was not started, and its disks are not copied: %s", to.Name, to.Warning)
	}
	giveKey := func() error {
		if r.Key == "" {
			return nil
		}
		_, err := h.Starter.BackupUnlock(ctx, connect.NewRequest(&apipb.BackupUnlockRequest{Machine: to.Name, Key: r.key}))
		return err
	}
	var started *connect.Response[apipb.VmStartResponse]
	err := giveKey()
	if err == nil {
		started, err = h.Starter.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: to.Name, Wait: true, Place: req.Place}))
	}
	if refusal, is := errors.AsType[*connect.Error](err); is { // its code would say that nothing has changed
		err = errors.New(refusal.Message())
	}
	if err != nil {
		return fmt.Errorf("%s was restored, and its disks are being copied, but it has not started: %w", to.Name, err)
	}
	_ = giveKey() // it may have started on another node; its status names the remedy if this fails
	to.Overcommit = started.Msg.Warning
	to.Started = to.Overcommit == "" || !req.Place.GetIfFits()
	if req.Start.NoWait || !to.Started {
		return nil
	}
	_ = r.out.Send(&apipb.BackupUpdate{Phase: "running", Point: r.info(), Name: to.Name, Started: true}) // ctx ends if the caller has left
	return fill.Await(ctx, r.m.DB, to.Name, func(p *pb.FillProgress) {
		_ = r.out.Send(&apipb.BackupUpdate{Phase: "restoring", Point: r.info(), Read: p.Done, Total: p.Total, Warning: p.Fault})
	})
}
