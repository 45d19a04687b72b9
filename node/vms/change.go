package vms

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"quorate/resources/vm/vmsetting"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/claim"
	"quorate/node/member"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// VmChange implements the service. The VM's node makes the change.
func (h *Handlers) VmChange(
	ctx context.Context, r *connect.Request[apipb.VmChangeRequest],
) (*connect.Response[apipb.VmChangeResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.VmChangeResponse, error) { return h.changeVM(ctx, m, r.Msg) })
}

func (h *Handlers) changeVM(ctx context.Context, m *member.Member, r *apipb.VmChangeRequest) (_ *apipb.VmChangeResponse, err error) {
	name, op := r.Name, pb.Operation_OPERATION_SETTINGS_CHANGE
	switch r.Change.(type) {
	case *apipb.VmChangeRequest_AddDisk, *apipb.VmChangeRequest_SetDisk, *apipb.VmChangeRequest_GrowDisk, *apipb.VmChangeRequest_RemoveDisk:
		op = pb.Operation_OPERATION_DISK_CHANGE
	}
	if onlyLimits(r) { // no file changes, so a backup can continue
		op = pb.Operation_OPERATION_SETTINGS_CHANGE
	}
	hardware := r.GetSet().GetHardware()
	if needsStoppedVM(r.GetSet()) { // the UEFI variables are a disk, and a backup must not copy half of the change
		op = pb.Operation_OPERATION_DISK_CHANGE
	}
	m.DB.View(func(s *pb.State) { err = checkHardwareChange(s, hardware) })
	if err != nil {
		return nil, err
	}
	if err := m.Agent.Claims.Refusal(ctx, op, name); err != nil {
		return nil, err
	}
	if _, err := savedForChange(ctx, m, r); err != nil {
		return nil, err
	}
	at, err := locate(ctx, m, name)
	if err != nil {
		return nil, err
	}
	if at.there != nil {
		defer at.done()
		res, err := at.there.VmChange(ctx, connect.NewRequest(r))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	if tags := r.GetSet().GetTags(); tags != nil {
		if err := cluster.CheckTags(tags.All...); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		defer m.Agent.PublishTags(ctx, name)
	}
	c, err := m.ChangeOf(at.volume, r)
	if err != nil {
		return nil, err
	}
	if op == pb.Operation_OPERATION_DISK_CHANGE {
		if err := checkDiskChange(ctx, m, name, at.folder, c); err != nil {
			return nil, err
		}
	}
	card := r.GetSetCard()
	res := &apipb.VmChangeResponse{HardwareSet: hardware != nil, LinkSet: card != nil && card.Disconnected != nil}
	err = changeHere(ctx, m, &pb.TaskBegin{Operation: op, Machine: name}, func(ctx context.Context, folder string) (err error) {
		if res.Saved, err = savedForChange(ctx, m, r); err != nil {
			return err
		}
		if err := checkExpected(r, folder); err != nil {
			return err
		}
		if err := h.checkAddedFile(ctx, m, folder, c); err != nil {
			return err
		}
		c, trashed, err := m.TrashDisk(filepath.Base(filepath.Dir(folder)), c)
		if err != nil {
			return err
		}
		out, err := m.ChangeMachine(ctx, name, folder, res.Saved, c)
		res.Trash = trashed()
		res.Running = out.Running
		res.Waits = differences(out.Waits)
		res.Why = out.Why
		res.Device = out.Device
		return err
	})
	if tags := r.GetSet().GetTags(); tags != nil && err == nil {
		noteTags(ctx, m, name, tags.All)
	}
	return res, err
}

// checkExpected refuses a change that is based on settings which the VM no longer has.
func checkExpected(r *apipb.VmChangeRequest, folder string) error {
	if r.Expected == nil {
		return nil
	}
	s, err := vm.Load(folder)
	if err != nil {
		return err
	}
	if key := vmsetting.Read(r.Expected).FirstUnlike(vmsetting.Of(s)); key != "" {
		return connect.NewError(connect.CodeAborted, catalog.SettingConflict.Err(key, r.Name))
	}
	return nil
}

// checkAddedFile refuses an existing file whose base images only root may give to a VM. A guest may have written the file's header.
func (h *Handlers) checkAddedFile(ctx context.Context, m *member.Member, folder string, c changes.Change) error {
	add, isAdd := c.(changes.AddDisk)
	if !isAdd || add.Path == "" || h.member.AskedByRoot(ctx) {
		return nil
	}
	if err := m.Agent.Host.CheckSharedBases(folder, vm.Disk{Path: add.Path, Format: strings.ToLower(add.Format)}); err != nil {
		return connect.NewError(connect.CodePermissionDenied, catalog.NeedsRoot.Err(err))
	}
	return nil
}

// onlyLimits reports whether a request changes nothing but the limits of a disk.
func onlyLimits(r *apipb.VmChangeRequest) bool {
	return r.GetSetDisk() != nil && r.GetSetDisk().Bus == ""
}

// checkDiskChange refuses an impossible disk change before its claim interrupts a backup. Claims for other
// changes have no such cost.
func checkDiskChange(ctx context.Context, m *member.Member, name, folder string, c changes.Change) error {
	backedUp := false
	m.DB.View(func(s *pb.State) { backedUp = cluster.CaptureOpen(s.Groups[name]) })
	if !backedUp {
		return nil
	}
	var running *vm.Settings
	if mc := m.Agent.Machine(name); mc != nil {
		if now, err := mc.Now(ctx); err == nil {
			running = &now
		}
	}
	if err := changes.Check(folder, c, running); errors.Is(err, changes.ErrRefused) {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return nil
}

// isSaved reports whether a VM is saved or being saved. A save that was requested after the claim in ctx has
// not started.
func isSaved(ctx context.Context, g *pb.Group) bool {
	return g.GetSaved() != nil || g.GetSaving() != nil && claim.ID(ctx) == 0
}

// savedForChange reports whether a VM is saved, and refuses a change that its saved state does not allow.
func savedForChange(ctx context.Context, m *member.Member, r *apipb.VmChangeRequest) (saved bool, err error) {
	m.DB.View(func(s *pb.State) {
		g := s.Groups[r.Name]
		saved = isSaved(ctx, g)
		switch {
		case g != nil && g.Type != cluster.TypeVM:
			err = catalog.NotAVM.Err(r.Name)
		case !saved || r.GetSet() != nil && !needsStoppedVM(r.GetSet()) || onlyLimits(r):
		default:
			err = catalog.ChangeOfSavedVM.Err(r.Name)
		}
	})
	if err != nil {
		return false, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return saved, nil
}

// changeHere claims a VM on this node, and calls change with its directory. It fails if the VM has moved
// while the claim was waiting.
func changeHere(ctx context.Context, m *member.Member, task *pb.TaskBegin, change func(ctx context.Context, folder string) error) error {
	return m.Agent.Claims.Run(ctx, task, func(ctx context.Context) error {
		at, err := locate(ctx, m, task.Machine)
		if err == nil && at.there != nil {
			at.done()
			err = errJustMoved(task.Machine)
		}
		if err == nil {
			err = m.UntilRevertIsWritten(ctx, task.Machine, at.folder)
		}
		if err == nil {
			ctx, err = m.Agent.Claims.Commit(ctx)
		}
		if err != nil {
			return err
		}
		return change(ctx, at.folder)
	})
}

func differences(all []changes.Difference) (out []*apipb.VmDifference) {
	for _, d := range all {
		out = append(out, &apipb.VmDifference{Setting: d.Setting, Now: d.Now, Next: d.Next})
	}
	return out
}

// noteTags records who has set the tags of a VM, since they decide which users have it.
func noteTags(ctx context.Context, m *member.Member, name string, tags []string) {
	event := catalog.GroupTagsNone.With(name)
	if len(tags) > 0 {
		event = catalog.GroupTags.With(name, message.ListOf(tags, ", "))
	}
	m.NoteAs(ctx, name, event)
}
