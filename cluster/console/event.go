package console

import (
	"cmp"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"time"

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

// meaningOf returns the explanation of an event. Most informational events are self-explanatory and have
// none.
func meaningOf(e *apipb.Event) notify.Meaning {
	m, is := notify.Meanings[e.Kind]
	if !is && e.Level != "info" {
		m = stateMeanings[e.Kind]
	}
	if e.Subject != "" {
		m.Remedy = strings.ReplaceAll(m.Remedy, "NAME", shell.Quote(e.Subject))
	}
	return m
}

// eventText returns the text of an event in the page's language. A note is a user's own text.
func (p page) eventText(e *apipb.Event) string {
	if e.Kind == "note" {
		return e.Text
	}
	return p.reportedText(e.Text)
}

// EventText is eventText for templates.
func (p page) EventText(e *apipb.Event) template.HTML {
	if e.Kind == "note" {
		return whole(e.Text)
	}
	return p.Reported(e.Text)
}

// around is the time before and after an event within which other events are considered related.
const around = 5 * time.Minute

// maxAround limits the related events shown before and after an event.
const maxAround = 15

type eventView struct {
	Event   *apipb.Event
	Subject string         // URL of the subject's page, if it has one
	Events  []*apipb.Event // events at about the same time, which may include the cause
}

// event renders the page that explains an event: who requested it, what it means, and what else happened at
// that time.
func event(a viewRequest) error {
	all, err := a.latest(func(*apipb.Event) bool { return true })
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(e *apipb.Event) bool { return strconv.FormatUint(e.Id, 10) == a.q.Get("id") })
	if i < 0 {
		return fault("there is no event %q among the latest ones: look for it in the journal of clusterd", a.q.Get("id"))
	}
	e := all[i]
	v := &eventView{Event: e, Subject: a.pageOf(e.Subject)}
	v.Events = slices.DeleteFunc(all[max(0, i-maxAround):min(len(all), i+maxAround+1)], func(x *apipb.Event) bool {
		return max(x.AtMs-e.AtMs, e.AtMs-x.AtMs) > around.Milliseconds()
	})
	a.Health = health{Sign: cmp.Or(map[string]string{"error": "bad", "warning": "risk"}[e.Level], "well"), Title: sentence(a.eventText(e))}
	if m := meaningOf(e); m.Means != "" {
		a.Health.Texts = []string{a.reportedText(m.Means), a.reportedText(m.Remedy)}
	}
	a.View = v
	return nil
}

// pageOf returns the URL of the page for the named object, or "" if the user can open none.
func (p page) pageOf(name string) string {
	s := p.Status
	switch g := groupNamed(s, name); {
	case g != nil && isMachine(g):
		return "/machine?name=" + escape(name)
	case !p.ReadsCluster():
	case g != nil:
		return "/group?name=" + escape(name)
	case nodeNamed(s, name) != nil:
		return "/node?name=" + escape(name)
	case slices.ContainsFunc(s.Volumes, func(v *apipb.VolumeInfo) bool { return v.Name == name }):
		return "/volume?name=" + escape(name)
	}
	return ""
}
