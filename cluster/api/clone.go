package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/quota"
	"quorate/cluster/member"
	"quorate/cluster/replica"
	"quorate/cluster/seed"
	"quorate/internal/rpcerr"
	"quorate/resources/vm"
)

// VmClone implements the service.
func (h *API) VmClone(ctx context.Context, r *connect.Request[apipb.VmCloneRequest]) (*connect.Response[apipb.VmCloneResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := vm.CheckName(r.Msg.NewName); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_CLONE, Machine: r.Msg.Name, NewName: r.Msg.NewName, Detail: "as " + r.Msg.NewName}
	if r.Msg.Checkpoint != "" {
		task.Operation = pb.Operation_OPERATION_CHECKPOINT_CLONE
	}
	return claimed(ctx, m, r, task, h.cloneVM)
}

func (h *API) cloneVM(ctx context.Context, m *member.Member, r *connect.Request[apipb.VmCloneRequest]) (*apipb.VmCloneResponse, error) {
	name, next := r.Msg.Name, r.Msg.NewName
	from, settings, err := h.offMachine(ctx, m, name, r.Msg.Checkpoint != "")
	if err != nil {
		return nil, err
	}
	on, format := cmp.Or(r.Msg.Volume, from), uint32(0)
	m.DB.View(func(s *pb.State) {
		format = cluster.FormatOf(s)
		if on, err = member.VolumeFor(s, on); err == nil {
			err = agent.NotDirect(on, s.Volumes[on].Status[m.ID.NodeID].GetState())
		}
		if err == nil && s.Groups[next] != nil {
			err = rpcerr.Refusedf("there is already a VM %s", next)
		}
	})
	if err != nil {
		return nil, err
	}
	c := vm.Clone{From: m.Folder(from, name), To: m.Folder(on, next), Keeps: m.TakesDisks, CheckFiles: m.Host.CheckFiles}
	if caller := access.CallerOf(ctx); caller.AdministersByTagOnly() { // a template may be shared with other teams
		c.Tags = caller.AdministeredAmong(settings.Tags)
	}
	if err := m.ReachesDisks(vm.Place{Settings: settings, Folder: c.From}); err != nil {
		return nil, err
	}
	if c.Seed, err = seed.OfClone(r.Msg, settings, format); err != nil {
		return nil, err
	}
	if err := m.FlattenFor(ctx, &c, name, r.Msg.Checkpoint); err != nil {
		return nil, err
	}
	demand := quota.Demand{Machine: next, Tags: settings.Tags, Size: quota.SizeOf(settings)}
	if c.Tags != nil {
		demand.Tags = c.Tags
	}
	if err := quota.Admit(ctx, demand); err != nil {
		return nil, err
	}
	var over func()
	c.Copied, over = h.copies.beginTask(ctx, next)
	defer over()
	_, err = c.Make(ctx)
	switch {
	case errors.Is(err, vm.ErrExists), errors.Is(err, vm.ErrSpec), errors.Is(err, vm.ErrLocked):
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	case err != nil:
		return nil, err
	}
	m.Log.Info("VM cloned", zap.String("machine", name), zap.String("clone", next))
	return &apipb.VmCloneResponse{Folder: c.To, Volume: on}, nil
}

// offMachine returns the volume and the settings of a VM. Unless mayRun is set, the VM must be off and not
// saved.
func (h *API) offMachine(ctx context.Context, m *member.Member, name string, mayRun bool) (volume string, s vm.Settings, err error) {
	if err := m.Barrier(ctx); err != nil { // another node may just have started the VM
		return "", s, err
	}
	m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		if err = checkOff(g); err == nil && g.GetSaved() != nil {
			err = fmt.Errorf("%s is saved: start it, and shut it down", name)
		}
	})
	if err != nil && !mayRun {
		return "", s, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if volume, err = m.FindOnly(name, ""); err != nil {
		return "", s, err
	}
	if s, err = vm.Load(m.Folder(volume, name)); err != nil {
		return "", s, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return volume, s, nil
}

// VmTemplate implements the service. A template is removed from the cluster: it is never started, and is not
// considered a VM.
func (h *API) VmTemplate(
	ctx context.Context, r *connect.Request[apipb.VmTemplateRequest],
) (*connect.Response[apipb.VmTemplateResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	task := &pb.TaskBegin{Operation: pb.Operation_OPERATION_TEMPLATE, Machine: r.Msg.Name, Detail: "to a template"}
	if r.Msg.Undo {
		task.Detail = "from a template"
	}
	if err := m.Claims.Refusal(ctx, task.Operation, task.Machine); err != nil {
		return nil, err
	}
	if _, err := h.templateFolder(ctx, m, r.Msg.Name); err != nil { // before the claim interrupts a backup
		return nil, err
	}
	return claimed(ctx, m, r, task, h.setTemplate)
}

// templateFolder returns the directory of a template, or of a VM that can become one.
func (h *API) templateFolder(ctx context.Context, m *member.Member, name string) (string, error) {
	volume, _, err := h.offMachine(ctx, m, name, false)
	if err != nil {
		return "", err
	}
	m.DB.View(func(s *pb.State) { err = cmp.Or(cluster.Has(s, cluster.MachineFormat), cluster.KeepsName(s, name)) })
	if err != nil {
		return "", connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return m.Folder(volume, name), nil
}

func (h *API) setTemplate(
	ctx context.Context, m *member.Member, r *connect.Request[apipb.VmTemplateRequest],
) (*apipb.VmTemplateResponse, error) {
	folder, err := h.templateFolder(ctx, m, r.Msg.Name)
	if err == nil {
		ctx, err = m.Claims.Commit(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := vm.SetTemplate(folder, !r.Msg.Undo); err != nil { // done first, so that the VM can no longer start
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if m.Known(r.Msg.Name) {
		_, err := h.VmRemove(ctx, connect.NewRequest(&apipb.VmRemoveRequest{Name: r.Msg.Name}))
		if replica.IsRefused(err) && !r.Msg.Undo {
			err = errors.Join(err, vm.SetTemplate(folder, false))
		}
		if err != nil {
			return nil, err
		}
	}
	return &apipb.VmTemplateResponse{Folder: folder}, nil
}
