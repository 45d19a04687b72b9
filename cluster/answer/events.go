package answer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/notify"
)

// EventFilter chooses the events that match a request.
type EventFilter struct {
	since int64
	level int
	about []subject
}

// subject is something that has events.
type subject struct {
	what, name, list string
	there            bool           // the cluster has it
	named            *regexp.Regexp // a text that names it
	// former are the names that a machine had before, the latest first.
	former []formerName
	// since is the first event in which the name means this machine, and not a namesake.
	since uint64
}

// formerName is a name that a machine had between two events.
type formerName struct {
	name         string
	after, until uint64
}

// formerNames follows the renames of a machine back through the events.
func formerNames(events []*pb.Event, name string) (out []formerName) {
	for _, e := range slices.Backward(events) {
		old, renamed := strings.CutSuffix(e.Text, " is now named "+name)
		if renamed = renamed && e.Kind == "group-renamed"; e.Subject != name || !renamed && e.Kind != "group-added" {
			continue
		}
		if len(out) > 0 {
			out[len(out)-1].after = e.Id - 1 // earlier events of that name are about a namesake
		}
		if !renamed {
			break
		}
		out, name = append(out, formerName{name: old, until: e.Id}), old
	}
	return out
}

// namedSince returns the event by which a machine got its name from another machine, or 0. One that was removed and added again
// keeps its events, and so does one whose UUID is unknown.
func namedSince(s *pb.State, name string) uint64 {
	if s.Groups[name] == nil {
		return 0
	}
	var added *pb.Event
	for _, e := range slices.Backward(s.Events) {
		switch {
		case e.Kind == "group-renamed" && added != nil && e.Text == name+" is now named "+e.Subject:
			return added.Id
		case e.Subject != name:
		case e.Kind == "group-renamed":
			return e.Id
		case e.Kind == "group-added":
			added = e
		case e.Kind == "group-removed" && added != nil && e.Uuid != "" && e.Uuid != added.Uuid:
			return added.Id
		}
	}
	return 0
}

// NewEventFilter makes the filter of a request. Its error says which value no event can match.
func NewEventFilter(s *pb.State, r *apipb.EventsRequest) (*EventFilter, error) {
	f := &EventFilter{since: r.SinceMs, level: max(slices.Index(notify.Levels, r.Level), 0)}
	if r.Level != "" && !slices.Contains(notify.Levels, r.Level) {
		return nil, fmt.Errorf("%q is not a level of events: use one of %s", r.Level, strings.Join(notify.Levels, ", "))
	}
	node := false
	for _, n := range s.Nodes {
		node = node || n.Name == r.Node
	}
	former, since := formerNames(s.Events, r.Group), namedSince(s, r.Group)
	for _, of := range []subject{
		{"machine or group", r.Group, "`clusterctl group list`", s.Groups[r.Group] != nil, nil, former, since},
		{"node", r.Node, "`clusterctl node list`", node, nil, nil, 0},
		{"volume", r.Volume, "`clusterctl csv list`", s.Volumes[r.Volume] != nil, nil, nil, 0},
	} {
		if of.name == "" {
			continue
		}
		// A character of another name must not stand next to it. A full stop may, at the end of a sentence.
		of.named = regexp.MustCompile(`(?:^|[^\pL\pN_-])` + regexp.QuoteMeta(strings.ToValidUTF8(of.name, "")) + `(?:\.?$|\.?[^\pL\pN_.-])`)
		f.about = append(f.about, of)
	}
	return f, nil
}

// Unknown says what the cluster does not have and no event is about, or is empty. What was removed may have
// events.
func (f *EventFilter) Unknown(s *pb.State) string {
	for _, of := range f.about {
		if !of.there && !slices.ContainsFunc(s.Events, of.has) {
			return fmt.Sprintf("there is no %s %q, and no event is about it: see %s", of.what, of.name, of.list)
		}
	}
	return ""
}

// After returns the events that match and follow one.
func (f *EventFilter) After(s *pb.State, id uint64) (out []*apipb.Event) {
	for _, e := range notify.After(s.Events, id) {
		if e.AtMs >= f.since && slices.Index(notify.Levels, e.Level) >= f.level && !slices.ContainsFunc(f.about, func(of subject) bool { return !of.has(e) }) {
			out = append(out, &apipb.Event{Id: e.Id, AtMs: e.AtMs, Level: e.Level, Kind: e.Kind, Subject: e.Subject, Text: e.Text, By: e.By})
		}
	}
	return out
}

// has tells whether an event is about this, or names it: the move of a machine is also about both nodes.
func (of subject) has(e *pb.Event) bool {
	return e.Id >= of.since && (e.Subject == of.name || of.named.MatchString(e.Text)) ||
		slices.ContainsFunc(of.former, func(f formerName) bool { return e.Subject == f.name && f.after < e.Id && e.Id < f.until })
}
