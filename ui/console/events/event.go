package events

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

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
func event(a kit.Request) error {
	all, err := a.Latest(func(*apipb.Event) bool { return true })
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(e *apipb.Event) bool { return strconv.FormatUint(e.Id, 10) == a.Query.Get("id") })
	if i < 0 {
		return i18n.Fault("there is no event %q among the latest ones: look for it in the record", a.Query.Get("id"))
	}
	e := all[i]
	v := &eventView{Event: e, Subject: a.PageOf(e.Subject)}
	v.Events = slices.DeleteFunc(all[max(0, i-maxAround):min(len(all), i+maxAround+1)], func(x *apipb.Event) bool {
		return max(x.AtMs-e.AtMs, e.AtMs-x.AtMs) > around.Milliseconds()
	})
	a.Health = kit.Health{
		Sign: cmp.Or(map[string]string{"error": "bad", "warning": "risk"}[e.Level], "events"), Title: i18n.Sentence(a.EventSentence(e)),
	}
	a.Health.Advise(a.EventAdvice(e))
	a.View = v
	return nil
}
