package provision

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/mutant"
	"quorate/internal/rpcerr"
	"quorate/resources"
	"quorate/resources/vm"
)

// CheckName applies the rule for a free name, and returns the place of the VM.
//
// A name is in use, in any letter case, if the cluster has a VM or group with it, if any volume has a VM with it, or if the VM's own
// volume has any file with it. With Request.Replace the VM may take the place of one that is on its volume, and is off.
func CheckName(ctx context.Context, n Node, r Request) (Target, error) {
	p := procedure{node: n, Request: r}
	err := p.checkName(ctx)
	return p.target, err
}

func (p *procedure) checkName(ctx context.Context) error {
	if err := vm.CheckName(p.Name); err != nil {
		return rpcerr.Invalid(err)
	}
	p.target = Target{Name: p.Name, Volume: p.Volume, Folder: p.node.Folder(p.Volume, p.Name)}
	if mutant.On("name is not checked") {
		return nil
	}
	var err error
	p.node.View(func(s *pb.State) {
		g := groupNamed(s, p.Name)
		switch {
		case g == nil:
		case !p.Replace || g.Name != p.Name:
			err = p.refuseTaken(g.Name)
		default:
			p.target.Replaces = true
			if p.AssumeOff {
				s = withStopped(s, p.Name)
			}
			if p.DropsCheckpoints {
				s = withoutCheckpoints(s, p.Name)
			}
			err = CheckReplacement(s, p.Name, p.Volume, p.claimed)
		}
	})
	if err != nil || p.target.Replaces {
		return err
	}
	return p.checkEntries(p.node.Entries(ctx, p.Name, p.Volume))
}

// checkNameAgain is checkName after a wait, in which the VM that is replaced may have been moved.
func (p *procedure) checkNameAgain(ctx context.Context) error {
	volume := ""
	p.node.View(func(s *pb.State) { volume = s.Groups[p.Name].GetVolume() })
	if p.target.Replaces && volume != "" && volume != p.Volume {
		return rpcerr.Refused(catalog.MovedDuringRestore.Err(p.Name, volume))
	}
	return p.checkName(ctx)
}

func groupNamed(s *pb.State, name string) *pb.Group {
	if g := s.Groups[name]; g != nil {
		return g
	}
	for _, g := range s.Groups {
		if resources.SameLabel(g.Name, name) {
			return g
		}
	}
	return nil
}

// checkEntries applies the rule to a name that the database does not have.
func (p *procedure) checkEntries(all []Entry) error {
	if p.Replace && slices.ContainsFunc(all, func(e Entry) bool { return e.Volume == p.Volume && e.Name == p.Name }) {
		p.target.Replaces = true
		return nil
	}
	for _, e := range all {
		switch {
		case e.Volume == p.Volume:
			err := catalog.CauseAndAdvice.Err(vm.ErrExists, p.node.Folder(e.Volume, e.Name), p.IfTaken)
			if e.IsVM && p.Task.Operation != pb.Operation_OPERATION_RESTORE { // a restore has a better remedy
				err = catalog.OrAddExisting.Err(err, e.Name)
			}
			return rpcerr.Refused(err)
		case e.IsVM && p.Replace:
			return rpcerr.Refused(catalog.ReplaceInPlace.Err(e.Name, e.Volume))
		case e.IsVM:
			return p.refuseTaken(e.Name)
		}
	}
	return nil
}

func (p *procedure) refuseTaken(name string) error {
	return rpcerr.Refused(catalog.VMNameTaken.Err(name, p.IfTaken))
}

// withStopped returns a copy of a database in which a VM is off.
func withStopped(s *pb.State, name string) *pb.State {
	s = proto.CloneOf(s)
	g := s.Groups[name]
	g.Desire = pb.Desire_DESIRE_STOPPED
	g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE, Epoch: g.Epoch}
	return s
}

// withoutCheckpoints returns a copy of a database in which a VM has no checkpoints. Its work on them stays.
func withoutCheckpoints(s *pb.State, name string) *pb.State {
	if len(s.Groups[name].Checkpoints.GetList()) == 0 {
		return s
	}
	s = proto.CloneOf(s)
	s.Groups[name].Checkpoints.List = nil
	return s
}

// CheckReplacement returns why the files of a VM cannot be replaced on a volume now. It accepts a name that the cluster does not have.
// claimed is true if a claim has kept other operations away.
func CheckReplacement(s *pb.State, name, volume string, claimed bool) error {
	g := s.Groups[name]
	if g == nil {
		return nil
	}
	var conflict error
	if !claimed {
		conflict = cluster.CheckOperation(s, name, pb.Operation_OPERATION_RESTORE)
	}
	off := g.Desire == pb.Desire_DESIRE_STOPPED && g.Status.GetState() == pb.GroupState_GROUP_STATE_OFFLINE
	switch {
	case g.Type != cluster.TypeVM:
		return rpcerr.Refused(catalog.RestoreOverGroup.Err(g.Name))
	case conflict != nil:
		return rpcerr.Refused(conflict)
	case !off:
		return rpcerr.Refused(catalog.RestoreOverRunningVM.Err(g.Name))
	case g.Saved != nil:
		return rpcerr.Refused(catalog.RestoreOverSavedVM.Err(g.Name))
	case len(g.Checkpoints.GetList()) > 0 || g.Checkpoints.GetRequest() != nil || g.Checkpoints.GetWork() != 0 ||
		cluster.CheckpointsUnsettled(g):
		return rpcerr.Refused(catalog.RestoreOverCheckpoints.Err(g.Name))
	case g.Volume != volume:
		return rpcerr.Refused(catalog.ReplaceOnOtherVolume.Err(g.Name, g.Volume))
	}
	return nil
}
