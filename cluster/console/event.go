package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/notify"
	"quorate/internal/shell"
)

// stateMeanings are those of events that tell of any state, for when that state is a warning or an error.
var stateMeanings = map[string]notify.Meaning{
	"volume-state": {
		Means:  "The node cannot use the volume directly now. If it is paused, reads and writes wait, which is usual for a moment while the coordinator changes. If it is redirected, they go through another node.",
		Remedy: "If it lasts: clusterctl csv show NAME",
	},
	"group-state": {Means: "It does not run as it should now. The text has the reason.", Remedy: "If it lasts: clusterctl explain group NAME"},
}

// meaningOf returns what an event means. Most of those that only inform say all in their text, and have none.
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

// around is how far before and after an event others count as of the same time.
const around = 5 * time.Minute

// maxAround is how many of them are shown on each side.
const maxAround = 15

type eventView struct {
	Event   *apipb.Event
	Subject string         // the address of its page; empty: it has none
	Events  []*apipb.Event // of the same time, among them its cause
}

// event explains one: who asked for it, what it means, and what else happened then.
func event(a asked) error {
	all, err := a.latest(func(*apipb.Event) bool { return true })
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(e *apipb.Event) bool { return strconv.FormatUint(e.Id, 10) == a.q.Get("id") })
	if i < 0 {
		return fault("there is no event %q among the latest ones: look for it in the journal of clusterd", a.q.Get("id"))
	}
	e := all[i]
	v := &eventView{Event: e, Subject: pageOf(a.Status, e.Subject)}
	v.Events = slices.DeleteFunc(all[max(0, i-maxAround):min(len(all), i+maxAround+1)], func(x *apipb.Event) bool {
		return max(x.AtMs-e.AtMs, e.AtMs-x.AtMs) > around.Milliseconds()
	})
	a.Health = health{Sign: cmp.Or(map[string]string{"error": "bad", "warning": "risk"}[e.Level], "well"), Title: sentence(e.Text)}
	if m := meaningOf(e); m.Means != "" {
		a.Health.Texts = []string{m.Means, m.Remedy}
	}
	a.View = v
	return nil
}

// pageOf returns the address of the page about what has a name; empty: there is none.
func pageOf(s *apipb.StatusResponse, name string) string {
	switch g := groupNamed(s, name); {
	case g != nil && isMachine(g):
		return "/machine?name=" + escape(name)
	case g != nil:
		return "/group?name=" + escape(name)
	case nodeNamed(s, name) != nil:
		return "/node?name=" + escape(name)
	case slices.ContainsFunc(s.Volumes, func(v *apipb.VolumeInfo) bool { return v.Name == name }):
		return "/storage"
	}
	return ""
}
