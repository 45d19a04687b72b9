package api

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/shell"
	"quorate/resources/vm/changes"
)

// VmChange implements the service: the machine's node does it.
func (h *API) VmChange(ctx context.Context, r *connect.Request[apipb.VmChangeRequest]) (*connect.Response[apipb.VmChangeResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	name, saved := r.Msg.Name, false
	m.DB.View(func(s *pb.State) {
		g := s.Groups[name]
		saved = g.GetSaved() != nil || g.GetSaving() != nil
		if g != nil && g.Type != cluster.TypeVM {
			err = fmt.Errorf("%s is not a machine: see `clusterctl group set --help`", name)
		} else if saved && r.Msg.GetSet() == nil {
			err = fmt.Errorf("%s is saved, and continues with the devices that it has: start it first, or give its saved state up with `clusterctl vm discard-state %s`", name, shell.Quote(name))
		}
	})
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	at, err := locate(ctx, m, name)
	if err != nil {
		return nil, err
	}
	if at.there != nil {
		defer at.done()
		return at.there.VmChange(ctx, connect.NewRequest(r.Msg))
	}
	c, err := m.ChangeOf(at.volume, r.Msg)
	if err != nil {
		return nil, err
	}
	out, err := m.ChangeMachine(ctx, name, at.folder, saved, c)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.VmChangeResponse{Running: out.Running, Saved: saved, Waits: differences(out.Waits), Why: out.Why, Device: out.Device}), nil
}

func differences(all []changes.Difference) (out []*apipb.VmDifference) {
	for _, d := range all {
		out = append(out, &apipb.VmDifference{Setting: d.Setting, Now: d.Now, Next: d.Next})
	}
	return out
}
