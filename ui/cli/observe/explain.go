package observe

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

// ExplainCommand returns `clusterctl explain`, which groups the commands that explain decisions of the cluster.
func ExplainCommand(a *kit.App) *cobra.Command {
	return kit.Noun("explain", "Explain an event, a VM, a group, a volume or a node",
		`Explains events, the current state of an object, and the cluster's decisions. To explain a
decision, the command runs the cluster's own decision code on the current state.`,
		"  clusterctl explain event latest\n  clusterctl explain vm vWS08-SQL01\n  clusterctl explain node s1",
		&cmdExplainVM{app: a}, &cmdExplainGroup{cmdExplainVM{app: a}}, &cmdExplainVolume{a}, &cmdExplainNode{a},
		&cmdExplainEvent{a}, &cmdExplainNeeds{a})
}

type verdictJSON struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

type explainJSON struct {
	Group kit.JSONMessage `json:"group"`
	Best  string          `json:"best"`
	Why   string          `json:"why"`
	Nodes []verdictJSON   `json:"nodes"`
	Notes []string        `json:"notes"`
	// Problems lists the group's current problems, and Events its latest events.
	Problems []kit.JSONMessage `json:"problems"`
	Events   []eventJSON       `json:"events"`
	// Slowness is set for a VM that runs.
	Slowness *kit.JSONMessage `json:"slowness,omitempty"`
}

type cmdExplainVM struct {
	app *kit.App
	at  string
}

func (c *cmdExplainVM) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vm NAME", Short: "Show why a VM is slow, and where it would start", Args: cobra.ExactArgs(1),
		Long: `Shows on which node a VM would start now, and why each other node was not chosen. Also shows
anything that prevents the VM from starting, and its failovers, failback, rules, problems and
latest events. For a running VM it names what the last minute's measurements show to slow it down.`,
		Example:           "  clusterctl explain vm vWS08-SQL01\n  clusterctl explain vm vWS08-SQL01 --at \"2026-12-22 09:45\"",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.at, "at", "", "show only why the VM was slow at this `time`: 2h ago, 17:30 or \"2026-12-24 17:30\"")
	kit.CompleteFlag(cmd, "at", cobra.NoFileCompletions)
	return cmd
}

// cmdExplainGroup is the variant of cmdExplainVM for a resource group.
type cmdExplainGroup struct{ cmdExplainVM }

func (c *cmdExplainGroup) Command() *cobra.Command {
	return &cobra.Command{
		Use: "group NAME", Short: "Show where a group would start, and why not on the other nodes", Args: cobra.ExactArgs(1),
		Long: `Shows on which node a group would start now, and why each other node was not chosen. Also shows
anything that prevents the group from starting, and its failovers, failback, rules, problems and
latest events.`,
		Example:           "  clusterctl explain group shop",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.GroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdExplainVM) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.at != "" {
		return c.explainPast(ctx, cl, args[0])
	}
	res, err := cl.Cluster.Explain(ctx, connect.NewRequest(&apipb.ExplainRequest{Group: args[0]}))
	if err != nil {
		c.explainWithoutQuorum(ctx, cl, args[0])
		return err
	}
	e := res.Msg
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	latest, problems, err := eventsAndProblems(ctx, cl, s, e.Group.GetName(), &apipb.EventsRequest{Group: e.Group.GetName()})
	if err != nil {
		return err
	}
	slowness := slownessNow(ctx, c.app, cl, e.Group)
	if c.app.WantsJSON() {
		out := explainJSON{
			Group: kit.MessageJSON(e.Group), Best: e.Best, Why: e.Why, Notes: kit.OrEmpty(e.Notes), Problems: kit.Map(problems, kit.MessageJSON),
			Nodes:  kit.Map(e.Nodes, func(v *apipb.NodeVerdict) verdictJSON { return verdictJSON{v.GetNode(), v.GetWhy()} }),
			Events: kit.Map(latest, func(e *apipb.Event) eventJSON { return newEventJSON(e, c.app.Zone) }),
		}
		if slowness != nil {
			out.Slowness = new(kit.MessageJSON(slowness))
		}
		return c.app.PrintJSON(out)
	}
	printDecision(c.app, e)
	if slowness != nil {
		c.app.Printf("\n")
		printSlowness(c.app, slowness)
	}
	if len(problems) > 0 {
		printProblems(c.app, problems)
	}
	printEvents(c.app, "Latest events", latest)
	return nil
}

// explainWithoutQuorum prints what the answering node knows about one of its own groups, if it has no quorum to explain more.
func (c *cmdExplainVM) explainWithoutQuorum(ctx context.Context, cl *client.Client, name string) {
	if c.app.WantsJSON() {
		return
	}
	res, err := cl.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil || !res.Msg.Stale {
		return // the caller reports the first error
	}
	for _, g := range res.Msg.Groups {
		if strings.EqualFold(g.Name, name) && g.Owner == res.Msg.AnsweredBy {
			printGroupState(c.app, g)
		}
	}
}

func printGroupState(a *kit.App, g *apipb.GroupInfo) {
	a.Printf("%s is %s on %s", kit.Sanitize(g.GetName()), g.GetState(), kit.Sanitize(g.GetOwner()))
	if kit.IsOutageDetail(g) {
		a.Printf(": %s", kit.Sanitize(g.Detail))
	}
	a.Printf(".\n")
}

// printDecision prints on which node a VM or group would start, and why.
func printDecision(a *kit.App, e *apipb.ExplainResponse) {
	printGroupState(a, e.Group)
	if e.Best == "" {
		a.Printf("If it started now, no node could run it.\n")
	} else {
		a.Printf("If it started now, it would run on %s: %s.\n", kit.Sanitize(e.Best), kit.Sanitize(e.Why))
	}
	if len(e.Nodes) > 0 {
		g := kit.Grid{Head: table.Row{"Node", "Not chosen because"}}
		for _, v := range e.Nodes {
			g.Rows = append(g.Rows, kit.Row(v.Node, v.Why))
		}
		a.Printf("\n")
		a.PrintGrid(g)
	}
	for i, n := range e.Notes {
		if i == 0 {
			a.Printf("\n")
		}
		a.Printf("Note: %s.\n", kit.Sanitize(n))
	}
}

type cmdExplainNode struct{ app *kit.App }

func (c *cmdExplainNode) Command() *cobra.Command {
	return &cobra.Command{
		Use: "node NAME", Short: "Show a node's state, and where its VMs would go if it failed", Args: cobra.ExactArgs(1),
		Long: `Shows the state of a node, and where each of its VMs, groups and volumes would go if the node
failed now, and why (like clusterctl plan --kill). For a silent or isolated node it also shows why
the leader waits, and until when.`,
		Example:           "  clusterctl explain node s1",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdExplainNode) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	name := kit.ResolveNode(s, args[0])
	for _, n := range s.Nodes {
		if n.Name != name {
			continue
		}
		isInOutage := slices.Contains([]string{"silent", "isolated", "held", "fencing"}, n.State) && n.Reason != ""
		if isInOutage && !c.app.WantsJSON() {
			c.app.Printf("%s is %s: %s.\n", kit.Sanitize(n.Name), n.State, kit.Sanitize(n.Reason))
			if until := n.Wait.GetUntilMs(); until != 0 {
				c.app.Printf("The leader waits until %s.\n", c.app.FormatTimestamp(until))
			}
		}
		if !kit.MountsVolumes(n) {
			return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is %s, so nothing is on it: "+
				"`clusterctl events --node %s` shows where its VMs went", n.Name, n.State, shell.Quote(n.Name)))
		}
		if !c.app.WantsJSON() && !isInOutage {
			c.app.Printf("%s is %s and has %d MiB of memory.\n", kit.Sanitize(n.Name), n.State, n.MemoryMib)
		}
		return printPlan(ctx, c.app, cl, []string{n.Name})
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no node %q: see `clusterctl node list`", args[0]))
}
