package main

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

func init() { commands = append(commands, func(a *app) maker { return nounExplain{a} }) }

// nounExplain groups the commands that explain decisions of the cluster.
type nounExplain struct{ app *app }

func (n nounExplain) command() *cobra.Command {
	return noun("explain", "Explain an event, a VM, a group, a volume or a node",
		`Explains events, the current state of an object, and the cluster's decisions. To explain a
decision, the command runs the cluster's own decision code on the current state.`,
		"  clusterctl explain event latest\n  clusterctl explain vm vWS08-SQL01\n  clusterctl explain node s1",
		&cmdExplainVM{app: n.app}, &cmdExplainGroup{cmdExplainVM{app: n.app}}, &cmdExplainVolume{n.app}, &cmdExplainNode{n.app},
		&cmdExplainEvent{n.app}, &cmdExplainNeeds{n.app})
}

type verdictJSON struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

type explainJSON struct {
	Group messageJSON   `json:"group"`
	Best  string        `json:"best"`
	Why   string        `json:"why"`
	Nodes []verdictJSON `json:"nodes"`
	Notes []string      `json:"notes"`
	// Problems lists the group's current problems, and Events its latest events.
	Problems []messageJSON `json:"problems"`
	Events   []eventJSON   `json:"events"`
	// Slowness is set for a VM that runs.
	Slowness *messageJSON `json:"slowness,omitempty"`
}

type cmdExplainVM struct {
	app *app
	at  string
}

func (c *cmdExplainVM) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "vm NAME", Short: "Show why a VM is slow, and where it would start", Args: cobra.ExactArgs(1),
		Long: `Shows on which node a VM would start now, and why each other node was not chosen. Also shows
anything that prevents the VM from starting, and its failovers, failback, rules, problems and
latest events. For a running VM it names what the last minute's measurements show to slow it down.`,
		Example:           "  clusterctl explain vm vWS08-SQL01\n  clusterctl explain vm vWS08-SQL01 --at \"2026-12-22 09:45\"",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.at, "at", "", "show only why the VM was slow at this `time`: 2h ago, 17:30 or \"2026-12-24 17:30\"")
	complete(cmd, "at", cobra.NoFileCompletions)
	return cmd
}

// cmdExplainGroup is the variant of cmdExplainVM for a resource group.
type cmdExplainGroup struct{ cmdExplainVM }

func (c *cmdExplainGroup) command() *cobra.Command {
	return &cobra.Command{
		Use: "group NAME", Short: "Show where a group would start, and why not on the other nodes", Args: cobra.ExactArgs(1),
		Long: `Shows on which node a group would start now, and why each other node was not chosen. Also shows
anything that prevents the group from starting, and its failovers, failback, rules, problems and
latest events.`,
		Example:           "  clusterctl explain group shop",
		ValidArgsFunction: firstArgOnly(c.app.names(groupNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdExplainVM) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.at != "" {
		return c.explainPast(ctx, cl, args[0])
	}
	res, err := cl.Cluster.Explain(ctx, connect.NewRequest(&apipb.ExplainRequest{Group: args[0]}))
	if err != nil {
		return err
	}
	e := res.Msg
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	latest, problems, err := c.app.eventsAndProblems(ctx, cl, s, e.Group.GetName(), &apipb.EventsRequest{Group: e.Group.GetName()})
	if err != nil {
		return err
	}
	slowness := c.app.slownessNow(ctx, cl, e.Group)
	if c.app.asJSON() {
		out := explainJSON{
			Group: message(e.Group), Best: e.Best, Why: e.Why, Notes: orEmpty(e.Notes), Problems: each(problems, message),
			Nodes:  each(e.Nodes, func(v *apipb.NodeVerdict) verdictJSON { return verdictJSON{v.GetNode(), v.GetWhy()} }),
			Events: each(latest, func(e *apipb.Event) eventJSON { return newEventJSON(e, c.app.zone) }),
		}
		if slowness != nil {
			out.Slowness = new(message(slowness))
		}
		return c.app.printJSON(out)
	}
	c.app.printDecision(e)
	if slowness != nil {
		c.app.printf("\n")
		c.app.printSlowness(slowness)
	}
	if len(problems) > 0 {
		c.app.printProblems(problems)
	}
	c.app.eventList("Latest events", latest)
	return nil
}

// printDecision prints on which node a VM or group would start, and why.
func (a *app) printDecision(e *apipb.ExplainResponse) {
	a.printf("%s is %s on %s.\n", clean(e.Group.GetName()), e.Group.GetState(), clean(e.Group.GetOwner()))
	if e.Best == "" {
		a.printf("If it started now, no node could run it.\n")
	} else {
		a.printf("If it started now, it would run on %s: %s.\n", clean(e.Best), clean(e.Why))
	}
	if len(e.Nodes) > 0 {
		g := grid{head: table.Row{"Node", "Not chosen because"}}
		for _, v := range e.Nodes {
			g.rows = append(g.rows, row(v.Node, v.Why))
		}
		a.printf("\n")
		a.grid(g)
	}
	for i, n := range e.Notes {
		if i == 0 {
			a.printf("\n")
		}
		a.printf("Note: %s.\n", clean(n))
	}
}

type cmdExplainNode struct{ app *app }

func (c *cmdExplainNode) command() *cobra.Command {
	return &cobra.Command{
		Use: "node NAME", Short: "Show a node's state, and where its VMs would go if it failed", Args: cobra.ExactArgs(1),
		Long: `Shows the state of a node, and where each of its VMs, groups and volumes would go if the node
failed now, and why (like clusterctl plan --kill).`,
		Example:           "  clusterctl explain node s1",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdExplainNode) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	name := meantNode(s, args[0])
	for _, n := range s.Nodes {
		if n.Name != name {
			continue
		}
		if !isPresent(n) {
			return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is %s, so nothing is on it: "+
				"`clusterctl events --node %s` shows where its VMs went", n.Name, n.State, shell.Quote(n.Name)))
		}
		if !c.app.asJSON() {
			c.app.printf("%s is %s and has %d MiB of memory.\n", clean(n.Name), n.State, n.MemoryMib)
		}
		return c.app.plan(ctx, cl, []string{n.Name})
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no node %q: see `clusterctl node list`", args[0]))
}
