package ui

import (
	"html/template"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/notify"
	"quorate/internal/shell"
)

// stateMeanings explains the generic state events when their level is warning or error.
var stateMeanings = map[string]notify.Meaning{
	"volume-state": {
		Means: "The node cannot access the volume directly now. If the volume is paused, reads and writes wait, which is normal for a moment " +
			"while the coordinator changes. If it is redirected, they go through another node.",
		Remedy: "If this persists: clusterctl csv show NAME",
	},
	"group-state": {
		Means:  "The VM or group is not running as it should. The event's text gives the reason.",
		Remedy: "If this persists: clusterctl explain group NAME",
	},
}

// MeaningOf returns the explanation of an event. Most informational events are self-explanatory and have
// none.
func MeaningOf(e *apipb.Event) notify.Meaning {
	m, is := notify.Meanings[e.Kind]
	if !is && e.Level != "info" {
		m = stateMeanings[e.Kind]
	}
	if e.Subject != "" {
		m.Remedy = strings.ReplaceAll(m.Remedy, "NAME", shell.Quote(e.Subject))
	}
	return m
}

// EventSentence returns the text of an event in the page's language. A note is a user's own text.
func (p Page) EventSentence(e *apipb.Event) string {
	if e.Kind == "note" {
		return e.Text
	}
	return p.ReportedText(e.Text)
}

// EventText is EventSentence for templates.
func (p Page) EventText(e *apipb.Event) template.HTML {
	if e.Kind == "note" {
		return whole(e.Text)
	}
	return p.Reported(e.Text)
}

// Latest returns the events that choose accepts, newest first.
func (a Request) Latest(choose func(*apipb.Event) bool) (out []*apipb.Event, err error) {
	stream, err := a.API.Events(a.Ctx, connect.NewRequest(&apipb.EventsRequest{}))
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

// History returns the latest events about something.
func (a Request) History(subject string) ([]*apipb.Event, error) {
	all, err := a.Latest(func(e *apipb.Event) bool { return e.Subject == subject })
	return all[:min(maxHistory, len(all))], err
}
