package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/member"
	"quorate/node/member/handler"
)

// CheckpointList implements the service.
func (h *Handlers) CheckpointList(
	ctx context.Context, r *connect.Request[apipb.CheckpointListRequest],
) (*connect.Response[apipb.CheckpointListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointListResponse, error) {
		return m.ListCheckpoints(ctx, r.Msg.Name, !handler.AskedByNode(ctx))
	})
}

// CheckpointCreate implements the service.
func (h *Handlers) CheckpointCreate(
	ctx context.Context, r *connect.Request[apipb.CheckpointCreateRequest],
) (*connect.Response[apipb.CheckpointInfo], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointInfo, error) { return m.CreateCheckpoint(ctx, r.Msg) })
}

// CheckpointRevert implements the service.
func (h *Handlers) CheckpointRevert(
	ctx context.Context, r *connect.Request[apipb.CheckpointRevertRequest],
) (*connect.Response[apipb.CheckpointRevertResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointRevertResponse, error) { return m.RevertCheckpoint(ctx, r.Msg) })
}

// CheckpointDelete implements the service.
func (h *Handlers) CheckpointDelete(
	ctx context.Context, r *connect.Request[apipb.CheckpointDeleteRequest],
) (*connect.Response[apipb.CheckpointDeleteResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointDeleteResponse, error) {
		had := m.CheckpointsNow(ctx, r.Msg.Name)
		names, err := m.DeleteCheckpoints(ctx, r.Msg)
		if err != nil {
			return nil, err
		}
		return &apipb.CheckpointDeleteResponse{Deleted: names, TrashDropped: m.DropReverted(ctx, r.Msg.Name, had)}, nil
	})
}

// CheckpointRename implements the service.
func (h *Handlers) CheckpointRename(
	ctx context.Context, r *connect.Request[apipb.CheckpointRenameRequest],
) (*connect.Response[apipb.CheckpointRenameResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointRenameResponse, error) { return m.RenameCheckpoint(ctx, r.Msg) })
}
