package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/member"
	"quorate/cluster/protect"
	"quorate/resources/vm"
)

// VmRename implements the service. The folder is renamed first. If a crash or an error follows, the same
// request completes the rest.
func (h *API) VmRename(ctx context.Context, r *connect.Request[apipb.VmRenameRequest]) (*connect.Response[apipb.VmRenameResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	name, next := r.Msg.Name, r.Msg.NewName
	if err := vm.CheckName(next); err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if name == next {
		return nil, connect.NewError(connect.CodeInvalidArgument, fmt.Errorf("the machine is already named %s", name))
	}
	volume, done, err := h.renamed(ctx, m, name, next)
	if err != nil {
		return nil, err
	}
	folder, to := m.Folder(volume, name), m.Folder(volume, next)
	if !done {
		if m.DB.View(func(s *pb.State) { err = cmp.Or(cluster.KeepsName(s, name), cluster.KeepsName(s, next)) }); err != nil {
			return nil, connect.NewError(connect.CodeFailedPrecondition, err)
		}
		if path, user := m.UsedByOthers(name, folder); path != "" {
			return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s uses %s, which would get another path: give it a file of its own first", user, path))
		}
		err := vm.Rename(folder, to)
		switch {
		case errors.Is(err, vm.ErrExists), errors.Is(err, vm.ErrSpec), errors.Is(err, vm.ErrLocked):
			return nil, connect.NewError(connect.CodeFailedPrecondition, err)
		case err != nil:
			return nil, err
		}
	}
	if m.Known(name) {
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupRename{GroupRename: &pb.GroupRename{Name: name, NewName: next}}}); err != nil {
			return nil, fmt.Errorf("the folder is now %s, but the cluster still has the name %s: repeat the command: %w", to, name, err)
		}
	}
	if err := vm.EndRename(to, name); err != nil {
		return nil, err
	}
	protect.RecordName(ctx, m, to, name, next)
	m.Log.Info("machine renamed", zap.String("machine", name), zap.String("name", next))
	return connect.NewResponse(&apipb.VmRenameResponse{Folder: to}), nil
}

// renamed returns the volume of a machine that can be renamed. done: its folder already has the new
// name, because an earlier request was interrupted.
func (h *API) renamed(ctx context.Context, m *member.Member, name, next string) (volume string, done bool, err error) {
	if err := m.Barrier(ctx); err != nil {
		return "", false, err
	}
	if volume, err := m.FindOnly(next, ""); err == nil && vm.IsRenamed(m.Folder(volume, next), name) {
		return volume, true, nil
	}
	m.DB.View(func(s *pb.State) {
		if err = cluster.Has(s, cluster.MachineFormat); err == nil && s.Groups[next] != nil {
			err = fmt.Errorf("there is already a machine or group %s: choose another name", next)
		}
	})
	if err != nil {
		return "", false, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	volume, _, err = h.offMachine(ctx, m, name, false)
	return volume, false, err
}
