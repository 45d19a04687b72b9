package cli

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
	"quorate/internal/catalog"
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
		c.explainWithoutQuorum(ctx, cl, args[0])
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

// explainWithoutQuorum prints what the answering node knows about one of its own groups, if it has no quorum to explain more.
func (c *cmdExplainVM) explainWithoutQuorum(ctx context.Context, cl *client.Client, name string) {
	if c.app.asJSON() {
		return
	}
	res, err := cl.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
	if err != nil || !res.Msg.Stale {
		return // the caller reports the first error
	}
	for _, g := range res.Msg.Groups {
		if strings.EqualFold(g.Name, name) && g.Owner == res.Msg.AnsweredBy {
			c.app.printGroupState(g)
		}
	}
}

func (a *app) printGroupState(g *apipb.GroupInfo) {
	a.printf("%s is %s on %s", clean(g.GetName()), g.GetState(), clean(g.GetOwner()))
	if isOutageDetail(g) {
		a.printf(": %s", clean(g.Detail))
	}
	a.printf(".\n")
}

// isOutageDetail reports whether the detail of a group describes an outage of its node. No problem of the group repeats that detail,
// and it matters also if the group is online.
func isOutageDetail(g *apipb.GroupInfo) bool {
	outages := []string{catalog.OwnerIsIsolated.Code, catalog.OwnerIsSilent.Code, catalog.OwnerHolds.Code, catalog.GuestShutsDown.Code}
	return slices.Contains(outages, g.GetCodedDetail().GetCode())
}

// groupStateText returns the state of a group with a detail, which a group that is online has only during an outage.
func groupStateText(g *apipb.GroupInfo, detail string) string {
	if isOutageDetail(g) {
		return withReason(g.State, detail, "")
	}
	return withReason(g.State, detail, "online")
}

// printDecision prints on which node a VM or group would start, and why.
func (a *app) printDecision(e *apipb.ExplainResponse) {
	a.printGroupState(e.Group)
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
failed now, and why (like clusterctl plan --kill). For a silent or isolated node it also shows why
the leader waits, and until when.`,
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
		isInOutage := slices.Contains([]string{"silent", "isolated", "held", "fencing"}, n.State) && n.Reason != ""
		if isInOutage && !c.app.asJSON() {
			c.app.printf("%s is %s: %s.\n", clean(n.Name), n.State, clean(n.Reason))
			if until := n.Wait.GetUntilMs(); until != 0 {
				c.app.printf("The leader waits until %s.\n", c.app.moment(until))
			}
		}
		if !isPresent(n) {
			return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("%s is %s, so nothing is on it: "+
				"`clusterctl events --node %s` shows where its VMs went", n.Name, n.State, shell.Quote(n.Name)))
		}
		if !c.app.asJSON() && !isInOutage {
			c.app.printf("%s is %s and has %d MiB of memory.\n", clean(n.Name), n.State, n.MemoryMib)
		}
		return c.app.plan(ctx, cl, []string{n.Name})
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no node %q: see `clusterctl node list`", args[0]))
}
