package observe

import (
	"context"
	"slices"
	"strings"
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/rules/series"
	"quorate/node/observe/record"
	"quorate/node/observe/tagview"
)

// markerTimeout limits the search for markers. A history is useful without the older ones.
const markerTimeout = time.Second

// markerKind returns the kind of marker for an event, or "".
func markerKind(e *apipb.RecordEntry) string {
	switch e.Action {
	case "migration-switched", "storage-moved":
		return "migration"
	case "backup-done":
		return "backup"
	case "node-down":
		return "failover"
	case "group-moved":
		if e.Outcome == cluster.Info { // it was planned
			return "migration"
		}
		return "failover"
	}
	return ""
}

// markers returns the events of the record that a chart of an object shows.
func (h *Handlers) markers(ctx context.Context, o measuredObject, first, last series.Period) (markers []*apipb.HistoryMarker) {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	store, view := h.record.Store(), tagview.OfCaller(ctx, h.member)
	type slot struct {
		kind   string
		period series.Period
	}
	taken := map[slot]bool{}
	eachEventOf(ctx, store, o, first.Start(), func(e *apipb.RecordEntry) {
		at := slot{markerKind(e), first.Tier.At(time.UnixMilli(e.AtMs))}
		if at.kind == "" || at.period.Number > last.Number || taken[at] || view != nil && !view.FilterEntry(e, store.NamedAt) {
			return
		}
		taken[at] = true
		markers = append(markers, &apipb.HistoryMarker{AtMs: e.AtMs, Kind: at.kind, Text: e.Text, CodedText: e.CodedText})
	})
	slices.Reverse(markers)
	return markers
}

// eachEventOf visits the events about an object since a time, newest first. It follows a VM back through its renames, and stops where
// the name was another VM's.
func eachEventOf(ctx context.Context, store *record.Store, o measuredObject, since time.Time, visit func(*apipb.RecordEntry)) {
	q := record.Query{Object: o.name, Type: record.Event, SinceMs: since.UnixMilli(), NewestFirst: true}
	for q.Object != "" {
		rename := eachEventUntilRename(ctx, store, q, o, visit)
		if rename == nil {
			return
		}
		q.Object, q.After = formerNameIn(rename), new(record.PositionOf(rename))
	}
}

// formerNameIn returns "" unless the event is a rename.
func formerNameIn(e *apipb.RecordEntry) string {
	if e.Action != "group-renamed" {
		return ""
	}
	return e.CodedText.Text(e.Text).Message().Value("old").Text
}

// eachEventUntilRename returns the event by which a VM got the name in the query, if that was a rename.
func eachEventUntilRename(
	ctx context.Context, store *record.Store, q record.Query, o measuredObject, visit func(*apipb.RecordEntry),
) *apipb.RecordEntry {
	for e, err := range store.Search(ctx, q) {
		switch {
		case err != nil || ctx.Err() != nil:
			return nil
		case o.key.Kind != series.VM:
			visit(e)
		case e.Subject != q.Object:
			if formerNameIn(e) == q.Object {
				return nil
			}
		case e.Action == "group-renamed":
			return e
		case e.Uuid != "" && !strings.EqualFold(e.Uuid, o.uuid):
			return nil
		default:
			visit(e)
		}
	}
	return nil
}
