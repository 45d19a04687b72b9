package events

import (
	"maps"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

type eventsView struct {
	Levels   map[string]bool
	Subject  string
	Text     string
	Subjects []string
	kit.List[*apipb.Event]
}

func events(a kit.Request) error {
	v := &eventsView{Levels: map[string]bool{}, Subject: a.Query.Get("subject"), Text: a.Query.Get("text")}
	levels := a.Query["level"]
	if len(levels) == 0 {
		levels = []string{"error", "warning", "info"}
	}
	for _, l := range levels {
		v.Levels[l] = true
	}
	subjects := map[string]bool{}
	bad := 0
	wanted := strings.ToLower(strings.TrimSpace(v.Text))
	all, err := a.Latest(func(e *apipb.Event) bool {
		subjects[e.Subject] = true
		if e.Level == "error" {
			bad++
		}
		return v.Levels[e.Level] && (v.Subject == "" || e.Subject == v.Subject) &&
			(strings.Contains(strings.ToLower(e.Text), wanted) || strings.Contains(strings.ToLower(a.EventSentence(e)), wanted))
	})
	delete(subjects, "")
	v.Subjects = slices.Sorted(maps.Keys(subjects))
	v.List = kit.Listed(a, all, func(e *apipb.Event) []string { return []string{e.Text} })
	a.Health = kit.Health{Sign: "events", Title: a.T("%d events", v.Found)}
	if bad > 0 {
		a.Health.Texts = []string{a.T("%d of all events are errors.", bad)}
	}
	a.Offer("note")
	a.View = v
	return err
}
