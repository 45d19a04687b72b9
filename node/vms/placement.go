package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// PlacementSet implements the service.
func (h *Handlers) PlacementSet(
	ctx context.Context, r *connect.Request[apipb.PlacementSetRequest],
) (*connect.Response[apipb.PlacementInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	set := &pb.PlacementSet{Settings: &pb.PlacementSettings{}}
	if p := r.Msg.MemoryPercent; p != nil {
		set.Settings.MemoryPercent, set.Fields = *p, append(set.Fields, "memory")
	}
	if p := r.Msg.CpuPercent; p != nil {
		set.Settings.CpuPercent, set.Fields = *p, append(set.Fields, "processors")
	}
	if n := r.Msg.Reserve; n != nil {
		set.Settings.Reserve, set.Fields = *n, append(set.Fields, "reserve")
	}
	if b := r.Msg.Refuse; b != nil {
		set.Settings.Refuse, set.Fields = *b, append(set.Fields, "refuse")
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_PlacementSet{PlacementSet: set}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(answer.Placement(m.DB.Clone())), nil
}

// PlacementShow implements the service.
func (h *Handlers) PlacementShow(
	ctx context.Context, _ *connect.Request[apipb.PlacementShowRequest],
) (*connect.Response[apipb.PlacementInfo], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	return connect.NewResponse(answer.Placement(m.DB.Clone())), nil
}
