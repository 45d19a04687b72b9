package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// VmSave implements the service.
func (h *Handlers) VmSave(ctx context.Context, r *connect.Request[apipb.VmSaveRequest]) (*connect.Response[apipb.VmSaveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupSave{GroupSave: &pb.GroupSave{Name: r.Msg.Name}}})
	if err != nil {
		return nil, err
	}
	if r.Msg.Wait {
		err = m.Until(ctx, m.Agent.StateTime(r.Msg.Name), r.Msg.Name+" is saved", func(s *pb.State) (bool, error) {
			return saveFinished(s, r.Msg.Name, res.Number)
		})
		if err != nil {
			return nil, err
		}
	}
	g, err := m.GroupInfo(r.Msg.Name)
	return connect.NewResponse(&apipb.VmSaveResponse{Group: g}), err
}

// saveFinished reports whether a save has finished and the VM is off.
func saveFinished(s *pb.State, name string, id uint64) (bool, error) {
	g := s.Groups[name]
	switch {
	case g.GetSaving().GetId() == id:
		return false, nil
	case g.GetSaved().GetId() == id:
		return g.Status.GetState() == pb.GroupState_GROUP_STATE_OFFLINE, nil
	case g.GetNotSaved() != "":
		return false, rpcerr.Refused(catalog.NotSavedContinues.Err(name, g.CodedNotSaved.Text(g.NotSaved)))
	}
	return false, connect.NewError(connect.CodeAborted,
		catalog.SavedStateGone.Err(name))
}

// VmDiscardState implements the service.
func (h *Handlers) VmDiscardState(
	ctx context.Context, r *connect.Request[apipb.VmDiscardStateRequest],
) (*connect.Response[apipb.VmDiscardStateResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupDiscard{GroupDiscard: &pb.GroupDiscard{Name: r.Msg.Name}}}); err != nil {
		return nil, err
	}
	m.RemoveStates(r.Msg.Name)
	g, err := m.GroupInfo(r.Msg.Name)
	return connect.NewResponse(&apipb.VmDiscardStateResponse{Group: g}), err
}

// VmMove implements the service.
func (h *Handlers) VmMove(ctx context.Context, r *connect.Request[apipb.VmMoveRequest]) (*connect.Response[apipb.VmMoveResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	to, _, err := m.MoveTarget(r.Msg.Name, r.Msg.To)
	if err != nil {
		return nil, err
	}
	if err := m.SuitsOff(ctx, r.Msg.Name, to); err != nil {
		return nil, err
	}
	if err := m.MoveOff(ctx, r.Msg.Name, to); err != nil {
		return nil, err
	}
	g, err := m.GroupInfo(r.Msg.Name)
	return connect.NewResponse(&apipb.VmMoveResponse{Group: g}), err
}
