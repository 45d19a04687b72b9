package observe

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
	"quorate/ui/cli/kit"
)

// relatedWindow is the time before and after an event within which other events are considered related. A
// failover takes seconds, and a VM that keeps failing is retried for some minutes.
const relatedWindow = 5 * time.Minute

type cmdExplainEvent struct{ app *kit.App }

func (c *cmdExplainEvent) Command() *cobra.Command {
	return &cobra.Command{
		Use: "event ID", Short: "Show what an event means, and related events", Args: cobra.ExactArgs(1),
		Long: `Shows an event, what it means, what you can do, and other events about the same thing up to five
minutes before and after. clusterctl events -o json shows the IDs; "latest" is the latest warning
or error.`,
		Example:           "  clusterctl explain event latest\n  clusterctl explain event 812",
		ValidArgsFunction: kit.FirstArgOnly(cobra.FixedCompletions([]string{"latest"}, cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.SingleRequest(c.run),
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
		return kit.UsageError("%q is not an event ID: use a number from `clusterctl events -o json`, or latest", args[0])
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
	out := explainEventJSON{Event: newEventJSON(event, c.app.Zone), Others: []eventJSON{}}
	if meaning, found := catalog.MeaningOf(event.Kind, event.Level, cmp.Or(event.Subject, "NAME")); found {
		out.Means, _ = catalog.English().Render(meaning, coded.Means) // this version's own meaning is known
		out.Remedy, _ = catalog.English().Render(meaning, coded.Remedy)
	}
	if c.app.WantsJSON() {
		for _, e := range relatedEvents(all, event) {
			out.Others = append(out.Others, newEventJSON(e, c.app.Zone))
		}
		return c.app.PrintJSON(out)
	}
	printEvent(c.app, event)
	for _, text := range []string{out.Means, out.Remedy} {
		if text != "" {
			c.app.Printf("         %s\n", text)
		}
	}
	printEvents(c.app, "At that time", relatedEvents(all, event))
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

func printEvents(a *kit.App, title string, all []*apipb.Event) {
	if len(all) == 0 {
		return
	}
	a.Printf("\n%s\n", title)
	for _, e := range all {
		printEvent(a, e)
	}
}
