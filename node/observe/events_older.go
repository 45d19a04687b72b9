package observe

import (
	"context"
	"slices"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
	"quorate/node/observe/record"
	"quorate/node/observe/tagview"
)

// olderEvents yields the events between two IDs, both exclusive, that have left the database and are in this node's record. If that
// cannot be read it yields no more, because the events of the database must not depend on the system disk.
func (h *Handlers) olderEvents(ctx context.Context, q record.Query, after, before uint64) func(func(*pb.Event) bool) {
	return func(yield func(*pb.Event) bool) {
		if after+1 >= before {
			return
		}
		q.Type, q.FromEvent, q.BeforeEvent = record.Event, after+1, before
		store, view, last := h.record.Store(), tagview.OfCaller(ctx, h.member), after
		for e, err := range store.Search(ctx, q) {
			if err != nil {
				return
			}
			// After quorum was forced, an ID may occur twice.
			if e.Event <= last || view != nil && !view.FilterEntry(e, store.NamedAt) {
				continue
			}
			last = e.Event
			if !yield(record.EventOf(e)) {
				return
			}
		}
	}
}

// firstEvent returns the ID of the oldest event of the database, or 0.
func firstEvent(s *pb.State) uint64 {
	if len(s.Events) == 0 {
		return 0
	}
	return s.Events[0].Id
}

// eventFilter returns the filter of a request, which knows the renames of a VM also from the record. unknown is set if the request
// names something of which the database knows nothing.
func (h *Handlers) eventFilter(
	ctx context.Context, m *member.Member, r *apipb.EventsRequest,
) (filter *answer.EventFilter, unknown string, err error) {
	var namings []*pb.Event
	if r.Group != "" && !r.Recent {
		var first uint64
		m.DB.View(func(s *pb.State) { first = firstEvent(s) })
		namings = slices.Collect(h.olderEvents(ctx, record.Query{OnlyNaming: true}, 0, first))
	}
	m.DB.View(func(s *pb.State) {
		longer := &pb.State{Nodes: s.Nodes, Groups: s.Groups, Volumes: s.Volumes, Events: slices.Concat(namings, s.Events)}
		if filter, err = answer.NewEventFilter(longer, r); err == nil {
			unknown = filter.Unknown(longer)
		}
	})
	return filter, unknown, err
}
