package cli

import (
	"cmp"
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// latestEvents is the number of events shown at the end of an explanation.
const latestEvents = 10

type cmdExplainVolume struct{ app *app }

func (c *cmdExplainVolume) command() *cobra.Command {
	return &cobra.Command{
		Use: "volume NAME", Short: "Show what is wrong with a volume, and how each node accesses it", Args: cobra.ExactArgs(1),
		Long: `Shows the state of a shared volume, its problems and their remedies, how each node accesses it and
why, the VMs stored on it, and its latest events.`,
		Example:           "  clusterctl explain volume Volume1",
		ValidArgsFunction: firstArgOnly(c.app.names(volumeNames)),
		RunE:              c.app.once(c.run),
	}
}

type explainVolumeJSON struct {
	Volume   messageJSON   `json:"volume"`
	Problems []messageJSON `json:"problems"`
	Machines []string      `json:"machines"`
	Events   []eventJSON   `json:"events"`
}

func (c *cmdExplainVolume) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	name := meantVolume(s, args[0])
	var v *apipb.VolumeInfo
	for _, one := range s.Volumes {
		if one.Name == name {
			v = one
		}
	}
	if v == nil {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no volume %q: see `clusterctl csv list`", args[0]))
	}
	about, problems, err := c.app.eventsAndProblems(ctx, cl, s, name, &apipb.EventsRequest{Volume: name})
	if err != nil {
		return err
	}
	on := []string{}
	for _, g := range s.Groups {
		if g.Volume == name {
			on = append(on, g.Name)
		}
	}
	if c.app.asJSON() {
		return c.app.printJSON(explainVolumeJSON{
			detail(v), each(problems, message), on, each(about, func(e *apipb.Event) eventJSON { return newEventJSON(e, c.app.zone) }),
		})
	}
	c.app.printf("%s is %s. Its coordinator is %s.\n", clean(v.Name), v.State, clean(cmp.Or(v.Coordinator, "no node")))
	if len(problems) > 0 {
		c.app.printProblems(problems)
	}
	g := grid{head: table.Row{"Node", "Access", "Why"}}
	for _, n := range v.On {
		g.rows = append(g.rows, row(n.Node, n.State, n.Reason))
	}
	c.app.section("Access of the nodes", g)
	c.app.printf("\nVMs on this volume: %s\n", clean(cmp.Or(list(on), "none")))
	c.app.eventList("Latest events", about)
	return nil
}

// eventsAndProblems returns the latest events that match r, and the problems whose subject is name.
func (a *app) eventsAndProblems(
	ctx context.Context, cl *client.Client, s *apipb.StatusResponse, name string, r *apipb.EventsRequest,
) (latest []*apipb.Event, problems []*apipb.ProblemInfo, err error) {
	for _, p := range s.Problems {
		if p.Subject == name {
			problems = append(problems, p)
		}
	}
	r.Recent = true
	latest, err = events(ctx, cl, r)
	return latest[max(0, len(latest)-latestEvents):], problems, err
}
