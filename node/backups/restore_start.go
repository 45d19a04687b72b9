package backups

import (
	"context"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent/fill"
	"quorate/node/provision"
	"quorate/node/provision/provisioner"
	"quorate/resources/vm"
)

func (p stored) fillSource() *pb.FillSource {
	return &pb.FillSource{Target: p.target.Name, Directory: p.directory, Point: p.ID}
}

// checkStart returns an error if a VM cannot run before its disks are restored.
func (r reading) checkStart(req *apipb.BackupRestoreRequest, to provision.Target) error {
	switch {
	case req.Start == nil:
		return nil
	case to.Replaces && r.m.Agent.TrashKeep() == 0:
		return rpcerr.Refused(catalog.EarlyReplaceNeedsTrash.Err(to.Name))
	}
	return fill.CheckBandwidth(req.Start.Bandwidth)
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

// followCopy reports the start of a VM whose disks are incomplete, and streams the progress of their copy.
func (r reading) followCopy(
	ctx context.Context, node *provisioner.Node, result provision.Result, how *apipb.EarlyStart, to *apipb.BackupUpdate,
) error {
	if result.NotAdded != nil {
		return catalog.NotStartedNotCopied.Err(to.Name, to.CodedWarning.Text(to.Warning))
	}
	if result.NotStarted != nil {
		return catalog.RestoredButNotStarted.Err(to.Name, provision.Message(result.NotStarted))
	}
	to.Overcommit, to.CodedOvercommit = messagepb.Split(node.Overcommit)
	to.Started = node.Started()
	if how.NoWait || !to.Started {
		return nil
	}
	_ = r.out.Send(&apipb.BackupUpdate{Phase: "running", Point: r.info(), Name: to.Name, Started: true}) // ctx ends if the caller has left
	return fill.Await(ctx, r.m.DB, to.Name, func(p *pb.FillProgress) {
		_ = r.out.Send(&apipb.BackupUpdate{
			Phase: "restoring", Point: r.info(), Read: p.Done, Total: p.Total, Warning: p.Fault,
			CodedWarning: p.CodedFault,
		})
	})
}
