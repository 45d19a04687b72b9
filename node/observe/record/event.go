package record

import (
	"slices"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// entryOfEvent returns the same entry on each node, so that the copies of an event are one entry.
func entryOfEvent(e *pb.Event, incarnation uint64) *apipb.RecordEntry {
	entry := &apipb.RecordEntry{
		Origin: incarnation, Sequence: e.Id, Incarnation: incarnation, Event: e.Id, AtMs: e.AtMs, Type: Event, Action: e.Kind, User: e.By,
		Outcome: e.Level, Text: e.Text, CodedText: e.CodedText, Subject: e.Subject, Uuid: e.Uuid,
	}
	e.CodedText.Text(e.Text).Message().Walk(func(m message.Message) {
		for _, v := range m.Values {
			if slices.Contains([]message.Type{message.TypeVM, message.TypeNode, message.TypeVolume, message.TypeUser}, v.Type) {
				for _, name := range v.Texts() {
					addObject(entry, string(v.Type), name)
				}
			}
		}
	})
	if !Names(entry, e.Subject) {
		addObject(entry, otherKind, e.Subject)
	}
	return entry
}

// EventOf returns the event of an entry of the type Event.
func EventOf(e *apipb.RecordEntry) *pb.Event {
	return &pb.Event{
		Id: e.Event, AtMs: e.AtMs, Level: e.Outcome, Kind: e.Action, Subject: e.Subject, Text: e.Text, CodedText: e.CodedText, By: e.User,
		Uuid: e.Uuid,
	}
}

// mergeEvents adds events of the database to the store, and reports whether it took them.
//
// After quorum was forced, IDs of events that were lost are used again, so the incarnation is part of an event's identity. The
// database does not say in which earlier incarnation the events before that were made. They are added only if the store has no event
// with their ID.
func (s *Store) mergeEvents(events []*pb.Event, incarnation uint64) bool {
	if !s.isLoaded() {
		return false
	}
	var entries []*apipb.RecordEntry
	beforeForce := false
	for _, e := range slices.Backward(events) {
		switch {
		case !beforeForce:
			entries = append(entries, entryOfEvent(e, incarnation))
		case !s.hasEvent(e.Id):
			entries = append(entries, entryOfEvent(e, 0))
		}
		beforeForce = beforeForce || e.Kind == "quorum-forced"
	}
	slices.Reverse(entries)
	return s.Merge(entries, nil)
}
