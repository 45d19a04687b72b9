package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/catalog"
	coded "quorate/internal/message"
)

// relatedWindow is the time before and after an event within which other events are considered related. A
// failover takes seconds, and a VM that keeps failing is retried for some minutes.
const relatedWindow = 5 * time.Minute

type cmdExplainEvent struct{ app *app }

func (c *cmdExplainEvent) command() *cobra.Command {
	return &cobra.Command{
		Use: "event ID", Short: "Show what an event means, and related events", Args: cobra.ExactArgs(1),
		Long: `Shows an event, what it means, what you can do, and other events about the same thing up to five
minutes before and after. clusterctl events -o json shows the IDs; "latest" is the latest warning
or error.`,
		Example:           "  clusterctl explain event latest\n  clusterctl explain event 812",
		ValidArgsFunction: firstArgOnly(cobra.FixedCompletions([]string{"latest"}, cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.once(c.run),
	}
}

// relatedBefore is the number of events before an event among which related ones are looked for.
const relatedBefore = 1000

type explainEventJSON struct {
	Event  eventJSON   `json:"event"`
	Means  string      `json:"means"`
	Remedy string      `json:"remedy"`
	Others []eventJSON `json:"others"`
}

func (c *cmdExplainEvent) run(ctx context.Context, cl *client.Client, args []string) error {
	typed := strings.TrimPrefix(strings.TrimSpace(args[0]), "#")
	id, err := strconv.ParseUint(typed, 10, 64)
	latest := strings.EqualFold(typed, "latest")
	if err != nil && !latest {
		return usage("%q is not an event ID: use a number from `clusterctl events -o json`, or latest", args[0])
	}
	all, err := events(ctx, cl, &apipb.EventsRequest{Recent: latest, After: id - min(id, relatedBefore)})
	if err != nil {
		return err
	}
	var event *apipb.Event
	for _, e := range all {
		if e.Id == id && !latest || latest && e.Level != "info" {
			event = e
		}
	}
	switch {
	case event == nil && latest:
		return connect.NewError(connect.CodeNotFound, errors.New("there is no warning or error among the latest events"))
	case event == nil:
		return connect.NewError(connect.CodeNotFound,
			fmt.Errorf("there is no event %d: see `clusterctl events -o json`", id))
	}
	out := explainEventJSON{Event: newEventJSON(event, c.app.zone), Others: []eventJSON{}}
	if meaning, found := catalog.MeaningOf(event.Kind, event.Level, cmp.Or(event.Subject, "NAME")); found {
		out.Means, _ = catalog.English().Render(meaning, coded.Means) // this version's own meaning is known
		out.Remedy, _ = catalog.English().Render(meaning, coded.Remedy)
	}
	if c.app.asJSON() {
		for _, e := range relatedEvents(all, event) {
			out.Others = append(out.Others, newEventJSON(e, c.app.zone))
		}
		return c.app.printJSON(out)
	}
	c.app.printEvent(event)
	for _, text := range []string{out.Means, out.Remedy} {
		if text != "" {
			c.app.printf("         %s\n", text)
		}
	}
	c.app.eventList("At that time", relatedEvents(all, event))
	return nil
}

// relatedEvents returns the other events with the same subject at about the same time.
func relatedEvents(all []*apipb.Event, of *apipb.Event) (out []*apipb.Event) {
	for _, e := range all {
		if e.Id != of.Id && e.Subject == of.Subject && max(e.AtMs-of.AtMs, of.AtMs-e.AtMs) <= relatedWindow.Milliseconds() {
			out = append(out, e)
		}
	}
	return out
}

// events returns the events that match the request, oldest first.
func events(ctx context.Context, cl *client.Client, r *apipb.EventsRequest) (out []*apipb.Event, err error) {
	stream, err := cl.Cluster.Events(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		out = append(out, stream.Msg())
	}
	return out, stream.Err()
}

func (a *app) eventList(title string, all []*apipb.Event) {
	if len(all) == 0 {
		return
	}
	a.printf("\n%s\n", title)
	for _, e := range all {
		a.printEvent(e)
	}
}
