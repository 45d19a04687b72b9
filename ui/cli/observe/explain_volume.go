package observe

import (
	"cmp"
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// latestEvents is the number of events shown at the end of an explanation.
const latestEvents = 10

type cmdExplainVolume struct{ app *kit.App }

func (c *cmdExplainVolume) Command() *cobra.Command {
	return &cobra.Command{
		Use: "volume NAME", Short: "Show what is wrong with a volume, and how each node accesses it", Args: cobra.ExactArgs(1),
		Long: `Shows the state of a shared volume, its problems and their remedies, how each node accesses it and
why, the VMs stored on it, and its latest events.`,
		Example:           "  clusterctl explain volume Volume1",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VolumeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

type explainVolumeJSON struct {
	Volume   kit.JSONMessage   `json:"volume"`
	Problems []kit.JSONMessage `json:"problems"`
	Machines []string          `json:"machines"`
	Events   []eventJSON       `json:"events"`
}

func (c *cmdExplainVolume) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	name := kit.ResolveVolume(s, args[0])
	var v *apipb.VolumeInfo
	for _, one := range s.Volumes {
		if one.Name == name {
			v = one
		}
	}
	if v == nil {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no volume %q: see `clusterctl csv list`", args[0]))
	}
	about, problems, err := eventsAndProblems(ctx, cl, s, name, &apipb.EventsRequest{Volume: name})
	if err != nil {
		return err
	}
	on := []string{}
	for _, g := range s.Groups {
		if g.Volume == name {
			on = append(on, g.Name)
		}
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(explainVolumeJSON{
			kit.DetailJSON(v), kit.Map(problems, kit.MessageJSON), on,
			kit.Map(about, func(e *apipb.Event) eventJSON { return newEventJSON(e, c.app.Zone) }),
		})
	}
	c.app.Printf("%s is %s. Its coordinator is %s.\n", kit.Sanitize(v.Name), v.State, kit.Sanitize(cmp.Or(v.Coordinator, "no node")))
	if len(problems) > 0 {
		printProblems(c.app, problems)
	}
	g := kit.Grid{Head: table.Row{"Node", "Access", "Why"}}
	for _, n := range v.On {
		g.Rows = append(g.Rows, kit.Row(n.Node, n.State, n.Reason))
	}
	c.app.PrintSection("Access of the nodes", g)
	c.app.Printf("\nVMs on this volume: %s\n", kit.Sanitize(cmp.Or(kit.CommaList(on), "none")))
	printEvents(c.app, "Latest events", about)
	return nil
}

// eventsAndProblems returns the latest events that match r, and the problems whose subject is name.
func eventsAndProblems(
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
