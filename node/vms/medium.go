package vms

import (
	"context"
	"path/filepath"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/effect"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/node/preview"
	"quorate/resources/vm"
)

// VmMedium implements the service. The VM's node makes the change.
func (h *Handlers) VmMedium(
	ctx context.Context, r *connect.Request[apipb.VmMediumRequest],
) (*connect.Response[apipb.VmMediumResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	name, root := r.Msg.Name, agent.ByRoot(ctx, r.Msg.ByRoot)
	if err := m.Agent.Claims.Refusal(ctx, pb.Operation_OPERATION_SETTINGS_CHANGE, name); err != nil {
		return nil, err
	}
	m.DB.View(func(s *pb.State) { err = mediumMayChange(s, name) })
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	at, err := locate(ctx, m, name)
	if err != nil {
		return nil, err
	}
	if at.there != nil {
		defer at.done()
		return at.there.VmMedium(ctx, connect.NewRequest(&apipb.VmMediumRequest{Name: name, Iso: r.Msg.Iso, Force: r.Msg.Force, ByRoot: root}))
	}
	iso := ""
	if r.Msg.Iso != "" {
		iso, err = m.Agent.MediumFor(r.Msg.Iso, root)
		code := connect.CodeOf(err)
		if err != nil && (code == connect.CodeUnknown || code == connect.CodeNotFound && filepath.IsAbs(r.Msg.Iso)) {
			err = rpcerr.Refused(catalog.ISOUnusable.Err(r.Msg.Iso, m.Server.Opt.Name, name, err))
		}
		if err != nil {
			return nil, err
		}
	}
	detail := catalog.TaskForCdDrive.With()
	task := &pb.TaskBegin{
		Operation: pb.Operation_OPERATION_SETTINGS_CHANGE, Machine: name, Detail: detail.String(),
		CodedDetail: messagepb.Of(detail),
	}
	if iso != "" && agent.IsBelow(at.folder, iso) { // a storage move would remove the file
		task.Operation = pb.Operation_OPERATION_DISK_CHANGE
	}
	res := &apipb.VmMediumResponse{Iso: iso}
	err = changeHere(ctx, m, task, func(ctx context.Context, folder string) (err error) {
		m.DB.View(func(s *pb.State) {
			if isSaved(ctx, s.Groups[name]) { // saved while the claim was waiting
				err = mediumMayChange(s, name)
			}
		})
		if err != nil {
			return connect.NewError(connect.CodeFailedPrecondition, err)
		}
		res.Running, err = changeMedium(ctx, m, name, folder, iso, r.Msg.Force)
		return err
	})
	return connect.NewResponse(res), err
}

// mediumMayChange refuses a group that is not a VM, and a VM whose CD drive is part of a saved state.
func mediumMayChange(s *pb.State, name string) error {
	g := s.Groups[name]
	switch {
	case g != nil && g.Type != cluster.TypeVM:
		return catalog.CdDriveNeedsVM.Err(name)
	case g.GetSaved() != nil || g.GetSaving() != nil:
		return catalog.CdOfSavedVM.Err(name)
	}
	return nil
}

// changeMedium changes the ISO image in the CD drive of a VM on this node. Other actions on the VM are
// excluded meanwhile, because a migration would carry the old image along.
func changeMedium(ctx context.Context, m *member.Member, name, folder, iso string, force bool) (running bool, err error) {
	if preview.Active(ctx) {
		return false, preview.Stop(ctx, effect.VM(name).Setting("ISO image", member.PlaceOf(folder).ISO, iso))
	}
	release, err := takeLanes(ctx, m, name)
	if err != nil {
		return false, err
	}
	defer release()
	mc, err := m.RunningMachine(ctx, name)
	if err != nil {
		return false, err
	}
	if mc == nil {
		return false, exchangeMedium(name, folder, iso, func() error { return nil })
	}
	if err := exchangeMedium(name, folder, iso, func() error { return mc.ChangeMedium(ctx, iso, force) }); err != nil {
		return true, err
	}
	m.Log.Info("ISO image changed", zap.String("machine", name), zap.String("medium", iso))
	return true, nil
}

// exchangeMedium changes the settings before the drive, so that the VM never restarts with the ejected image. An answer file leaves the
// drive first, because Tend deletes it only while the settings name it.
func exchangeMedium(name, folder, iso string, changeDrive func() error) error {
	hasAnswerFile := member.PlaceOf(folder).ISO == vm.AnswerFile
	if hasAnswerFile {
		if err := changeDrive(); err != nil {
			return rpcerr.Refused(err)
		}
	}
	if err := vm.SetMedium(folder, iso); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if !hasAnswerFile {
		if err := changeDrive(); err != nil {
			return rpcerr.Refused(catalog.ChangeAtNextStart.Err(name, err))
		}
	}
	return vm.RemoveAnswerFile(folder)
}
