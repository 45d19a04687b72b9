package imports

import (
	"cmp"
	"context"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/files/socket"
	"quorate/node/member"
	"quorate/node/member/handler"
)

type rehearsalRequest = connect.Request[apipb.RehearsalRequest]

// RehearsalStart implements the service.
func (h *Handlers) RehearsalStart(
	ctx context.Context, r *connect.Request[apipb.RehearsalStartRequest],
) (*connect.Response[apipb.RehearsalStartResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.RehearsalStartResponse, error) {
		id, err := h.Rehearsals.Start(ctx, m, r.Msg)
		return &apipb.RehearsalStartResponse{Id: id}, err
	})
}

// RehearsalList implements the service.
func (h *Handlers) RehearsalList(
	ctx context.Context, _ *connect.Request[apipb.RehearsalListRequest],
) (*connect.Response[apipb.RehearsalListResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.RehearsalListResponse, error) {
		res := &apipb.RehearsalListResponse{Rehearsals: h.Rehearsals.List(m)}
		for _, node := range rehearsalsElsewhere(ctx, m, 0) {
			res.Rehearsals = append(res.Rehearsals, node.reports...)
			if node.silent {
				res.SilentNodes = append(res.SilentNodes, node.name)
			}
		}
		slices.SortFunc(res.Rehearsals, func(a, b *apipb.Rehearsal) int { return cmp.Compare(b.Id, a.Id) })
		return res, nil
	})
}

// RehearsalShow implements the service.
func (h *Handlers) RehearsalShow(ctx context.Context, r *rehearsalRequest) (*connect.Response[apipb.Rehearsal], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.Rehearsal, error) {
		if h.Rehearsals.Has(m, r.Msg.Id) {
			return h.Rehearsals.Show(m, r.Msg.Id)
		}
		node, summary, err := locateRehearsal(ctx, m, r.Msg.Id)
		if err != nil || node.silent {
			return summary, err
		}
		report, err := callRehearsalNode(ctx, m, node, rehearsalClient.RehearsalShow, r.Msg)
		if err != nil && connect.CodeOf(err) != connect.CodeNotFound { // the node was lost just now
			return markUnavailable(summary), nil
		}
		return report, err
	})
}

// RehearsalScreenshot implements the service.
func (h *Handlers) RehearsalScreenshot(
	ctx context.Context, r *rehearsalRequest,
) (*connect.Response[apipb.VmScreenshotResponse], error) {
	return onRehearsalNode(ctx, h, r.Msg, rehearsalClient.RehearsalScreenshot, func(m *member.Member) (*apipb.VmScreenshotResponse, error) {
		png, err := h.Rehearsals.Screenshot(m, r.Msg.Id, r.Msg.Number)
		return &apipb.VmScreenshotResponse{Png: png}, err
	})
}

// RehearsalEnd implements the service.
func (h *Handlers) RehearsalEnd(ctx context.Context, r *rehearsalRequest) (*connect.Response[apipb.Rehearsal], error) {
	return onRehearsalNode(ctx, h, r.Msg, rehearsalClient.RehearsalEnd, func(m *member.Member) (*apipb.Rehearsal, error) {
		return h.Rehearsals.End(ctx, m, r.Msg.Id, r.Msg.Number)
	})
}

// RehearsalRemove implements the service.
func (h *Handlers) RehearsalRemove(
	ctx context.Context, r *rehearsalRequest,
) (*connect.Response[apipb.RehearsalRemoveResponse], error) {
	return onRehearsalNode(ctx, h, r.Msg, rehearsalClient.RehearsalRemove, func(m *member.Member) (*apipb.RehearsalRemoveResponse, error) {
		return &apipb.RehearsalRemoveResponse{}, h.Rehearsals.Remove(m, r.Msg.Id)
	})
}

// RehearsalVnc implements the service.
func (h *Handlers) RehearsalVnc(ctx context.Context, stream *connect.BidiStream[apipb.Chunk, apipb.Chunk]) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	id := first.Rehearsal.GetId()
	if !h.Rehearsals.Has(m, id) {
		node, _, err := locateRehearsal(ctx, m, id)
		if err != nil {
			return err
		}
		client, done, err := node.connect(m)
		if err != nil {
			return err
		}
		defer done()
		return handler.RelayConsole(ctx, stream, first, client.RehearsalVnc)
	}
	path, err := h.Rehearsals.VNCPath(id, first.Rehearsal.GetNumber())
	if err != nil {
		return err
	}
	conn, err := socket.Dial(ctx, path)
	if err != nil {
		return err
	}
	return handler.CopyChunks(ctx, stream, first, conn)
}
