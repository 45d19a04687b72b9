package vms

import (
	"context"
	"errors"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/member"
)

// TrashList implements the service.
func (h *Handlers) TrashList(
	ctx context.Context, r *connect.Request[apipb.TrashListRequest],
) (*connect.Response[apipb.TrashListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.TrashListResponse, error) {
		all, unreadable, err := m.ListTrash(ctx, r.Msg.Volume)
		keep := m.Agent.TrashKeep()
		out := &apipb.TrashListResponse{KeepMs: keep.Milliseconds(), Unreadable: message.Strings(unreadable)}
		for _, t := range all {
			out.Entries = append(out.Entries, t.Info(keep))
		}
		return out, err
	})
}

// TrashEmpty implements the service.
func (h *Handlers) TrashEmpty(
	ctx context.Context, r *connect.Request[apipb.TrashEmptyRequest],
) (*connect.Response[apipb.TrashEmptyResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.TrashEmptyResponse, error) {
		all, unreadable, err := m.ListTrash(ctx, r.Msg.Volume)
		if err != nil {
			return nil, err
		}
		if ids := r.Msg.Entries; len(ids) > 0 {
			for _, id := range ids {
				if !slices.ContainsFunc(all, func(t member.Trashed) bool { return strings.EqualFold(t.ID, id) }) {
					return nil, member.NoTrashEntry(id, unreadable)
				}
			}
			all, unreadable = slices.DeleteFunc(all, func(t member.Trashed) bool {
				return !slices.ContainsFunc(ids, func(id string) bool { return strings.EqualFold(t.ID, id) })
			}), nil
		}
		out := &apipb.TrashEmptyResponse{}
		for _, t := range all {
			switch err := m.Agent.Bin(t.Volume).Delete(t.ID); {
			case errors.Is(err, trash.ErrNoEntry):
			case err != nil:
				unreadable = append(unreadable, catalog.WithCause.With(t.ID, message.OfError(err)))
			default:
				out.Deleted = append(out.Deleted, t.Info(m.Agent.TrashKeep()))
				m.NoteAs(ctx, t.Volume, catalog.TrashEmptied.With(t.Entry, t.Volume, t.ID))
			}
		}
		if len(unreadable) > 0 {
			return nil, catalog.TrashMaybeNotEmpty.Err(len(out.Deleted), message.Join(unreadable, "; "))
		}
		return out, nil
	})
}

// TrashSet implements the service.
func (h *Handlers) TrashSet(
	ctx context.Context, r *connect.Request[apipb.TrashSetRequest],
) (*connect.Response[apipb.TrashSetResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.TrashSetResponse, error) {
		keep := cluster.DefaultTrashKeep.Milliseconds()
		if r.Msg.KeepMs != nil {
			keep = *r.Msg.KeepMs
		}
		if err := m.Barrier(ctx); err != nil {
			return nil, err
		}
		if keep >= 0 && keep < m.Agent.TrashKeep().Milliseconds() && access.CallerOf(ctx).Role != access.Root {
			return nil,
				connect.NewError(connect.CodePermissionDenied, catalog.ShortRetentionNeedsRoot.Err(cluster.TrashKeepText(m.Agent.TrashKeep())))
		}
		_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_TrashSet{TrashSet: &pb.TrashSet{KeepMs: keep}}})
		return &apipb.TrashSetResponse{KeepMs: keep}, err
	})
}

// CheckpointRevertCheck implements the service.
func (h *Handlers) CheckpointRevertCheck(
	ctx context.Context, r *connect.Request[apipb.CheckpointRevertRequest],
) (*connect.Response[apipb.CheckpointRevertCheckResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CheckpointRevertCheckResponse, error) { return m.CheckRevert(ctx, r.Msg) })
}
