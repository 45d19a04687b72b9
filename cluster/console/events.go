package console

import (
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// latest returns the events that choose accepts, newest first.
func (a viewRequest) latest(choose func(*apipb.Event) bool) (out []*apipb.Event, err error) {
	stream, err := a.api.Events(a.ctx, connect.NewRequest(&apipb.EventsRequest{}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	for stream.Receive() {
		if e := stream.Msg(); choose(e) {
			out = append(out, e)
		}
	}
	slices.Reverse(out)
	return out, stream.Err()
}

// maxHistory is the number of events on the page of a VM, a group or a node.
const maxHistory = 20

// history returns the latest events about something.
func (a viewRequest) history(subject string) ([]*apipb.Event, error) {
	all, err := a.latest(func(e *apipb.Event) bool { return e.Subject == subject })
	return all[:min(maxHistory, len(all))], err
}

type eventsView struct {
	Levels   map[string]bool
	Subject  string
	Text     string
	Subjects []string
	list[*apipb.Event]
}

func events(a viewRequest) error {
	v := &eventsView{Levels: map[string]bool{}, Subject: a.q.Get("subject"), Text: a.q.Get("text")}
	levels := a.q["level"]
	if len(levels) == 0 {
		levels = []string{"error", "warning", "info"}
	}
	for _, l := range levels {
		v.Levels[l] = true
	}
	subjects, bad, wanted := map[string]bool{}, 0, strings.ToLower(strings.TrimSpace(v.Text))
	all, err := a.latest(func(e *apipb.Event) bool {
		if subjects[e.Subject] = true; e.Level == "error" {
			bad++
		}
		return v.Levels[e.Level] && (v.Subject == "" || e.Subject == v.Subject) &&
			(strings.Contains(strings.ToLower(e.Text), wanted) || strings.Contains(strings.ToLower(a.eventText(e)), wanted))
	})
	delete(subjects, "")
	v.Subjects = slices.Sorted(maps.Keys(subjects))
	v.list = listed(a, all, func(e *apipb.Event) []string { return []string{e.Text} })
	a.Health = health{Sign: "well", Title: a.T("%d events", v.Found)}
	if bad > 0 {
		a.Health.Texts = []string{a.T("%d of all events are errors.", bad)}
	}
	a.offer("note")
	a.View = v
	return err
}
