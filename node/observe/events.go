package observe

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"unicode/utf8"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/observe/record"
)

// Events implements the service.
func (h *Handlers) Events(ctx context.Context, r *connect.Request[apipb.EventsRequest], out *connect.ServerStream[apipb.Event]) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	filter, unknown, err := h.eventFilter(ctx, m, r.Msg)
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	for last := r.Msg.After; ; {
		next := m.DB.NextEvent()
		var events []*apipb.Event
		var first, newest uint64
		m.DB.View(func(s *pb.State) { events, first, newest = filter.After(s, last), firstEvent(s), s.NextEvent })
		if r.Msg.Recent && last == r.Msg.After {
			first = 0
		}
		for e := range h.olderEvents(ctx, record.Query{SinceMs: r.Msg.SinceMs}, last, first) {
			for _, older := range filter.After(&pb.State{Events: []*pb.Event{e}}, 0) {
				unknown = ""
				if err := out.Send(older); err != nil {
					return err
				}
			}
		}
		if unknown != "" {
			return connect.NewError(connect.CodeNotFound, errors.New(unknown))
		}
		for _, e := range events {
			if err := out.Send(e); err != nil {
				return err
			}
		}
		last = max(last, newest)
		if !r.Msg.Follow {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.Ctx.Done():
			return connect.NewError(connect.CodeUnavailable, catalog.ClusterdStopping.Err())
		case <-next:
		}
	}
}

// maxNote is the maximum size of an administrator's note, in bytes.
const maxNote = 1000

// EventAdd implements the service.
func (h *Handlers) EventAdd(
	ctx context.Context, r *connect.Request[apipb.EventAddRequest],
) (*connect.Response[apipb.EventAddResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	text := r.Msg.Text
	if text == "" || len(text) > maxNote || !utf8.ValidString(text) {
		return nil, rpcerr.Invalid(catalog.NoteLength.Err(maxNote, len(text)))
	}
	level := cmp.Or(r.Msg.Level, cluster.Info)
	if !slices.Contains([]string{cluster.Info, cluster.Warning, cluster.Error}, level) {
		return nil, rpcerr.Invalid(catalog.NoteLevel.Err(cluster.Info, cluster.Warning, cluster.Error, level))
	}
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_Note{Note: &pb.Note{Level: level, Kind: "note", Subject: "administrator", Text: text}},
	}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.EventAddResponse{}), nil
}
