package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/member"
)

// byMember calls a function with this node's membership, and wraps the result in a response.
func byMember[T any](h *API, answer func(*member.Member) (*T, error)) (*connect.Response[T], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	out, err := answer(m)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(out), nil
}

// CheckpointList implements the service.
func (h *API) CheckpointList(
	ctx context.Context, r *connect.Request[apipb.CheckpointListRequest],
) (*connect.Response[apipb.CheckpointListResponse], error) {
	return byMember(h, func(m *member.Member) (*apipb.CheckpointListResponse, error) {
		return m.ListCheckpoints(ctx, r.Msg.Name, !askedByNode(ctx))
	})
}

// CheckpointCreate implements the service.
func (h *API) CheckpointCreate(
	ctx context.Context, r *connect.Request[apipb.CheckpointCreateRequest],
) (*connect.Response[apipb.CheckpointInfo], error) {
	return byMember(h, func(m *member.Member) (*apipb.CheckpointInfo, error) { return m.CreateCheckpoint(ctx, r.Msg) })
}

// CheckpointRevert implements the service.
func (h *API) CheckpointRevert(
	ctx context.Context, r *connect.Request[apipb.CheckpointRevertRequest],
) (*connect.Response[apipb.CheckpointRevertResponse], error) {
	return byMember(h, func(m *member.Member) (*apipb.CheckpointRevertResponse, error) { return m.RevertCheckpoint(ctx, r.Msg) })
}

// CheckpointDelete implements the service.
func (h *API) CheckpointDelete(
	ctx context.Context, r *connect.Request[apipb.CheckpointDeleteRequest],
) (*connect.Response[apipb.CheckpointDeleteResponse], error) {
	return byMember(h, func(m *member.Member) (*apipb.CheckpointDeleteResponse, error) {
		had := m.CheckpointsNow(ctx, r.Msg.Name)
		names, err := m.DeleteCheckpoints(ctx, r.Msg)
		if err != nil {
			return nil, err
		}
		return &apipb.CheckpointDeleteResponse{Deleted: names, TrashDropped: m.DropReverted(ctx, r.Msg.Name, had)}, nil
	})
}

// CheckpointRename implements the service.
func (s removalService) CheckpointRename(
	ctx context.Context, r *connect.Request[apipb.CheckpointRenameRequest],
) (*connect.Response[apipb.CheckpointRenameResponse], error) {
	return byMember(s.h, func(m *member.Member) (*apipb.CheckpointRenameResponse, error) { return m.RenameCheckpoint(ctx, r.Msg) })
}
