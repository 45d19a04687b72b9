package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounFailover{a} }) }

// nounFailover groups the commands that show past failovers.
type nounFailover struct{ app *app }

func (n nounFailover) command() *cobra.Command {
	return noun("failover", "Show how long failovers took, step by step",
		`The cluster records each node failure: when the node last responded, when it was declared failed
and fenced, and when each of its VMs got a new owner, was started and was running. Each duration
is shown with its target, which depends on the cluster's sensitivity. The cluster keeps the latest
32 records.`,
		"  clusterctl failover list\n  clusterctl failover show 7",
		&cmdFailoverList{n.app}, &cmdFailoverShow{n.app})
}

type cmdFailoverList struct{ app *app }

func (c *cmdFailoverList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the latest failovers, oldest first", Args: cobra.NoArgs,
		Long: `Lists the latest failovers, oldest first, with the number of VMs that failed over and how many of
them are running. For the slowest VM it shows the time from the failed node's last response until
the VM was running, and the target for that time.`,
		Example: "  clusterctl failover list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdFailoverList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.FailoverList(ctx, connect.NewRequest(&apipb.FailoverListRequest{}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(res.Msg.Failovers, message))
	}
	g := grid{head: table.Row{"ID", "Node", "Declared failed", "Fenced", "Machines", "Online", "Slowest", "Target", "Why"}}
	for _, f := range res.Msg.Failovers {
		online := 0
		slowest := ""
		target := ""
		var most int64
		for _, p := range f.Parts {
			if p.Part != "whole" {
				continue
			}
			if online++; online == 1 || p.TookMs > most {
				most = p.TookMs
				slowest = millis(p.TookMs).String()
				target = millis(p.TargetMs).String()
			}
		}
		g.rows = append(g.rows,
			row(f.Id, f.Node, c.app.moment(f.FoundMs), yesNo(f.FencedMs != 0), f.Count, onlineOf(online, f), slowest, target, f.Reason))
	}
	c.app.grid(g)
	return nil
}

// onlineOf formats the number of VMs known to be running. If not all VMs were recorded, it adds how many
// were.
func onlineOf(online int, f *apipb.FailoverInfo) string {
	if len(f.Groups) < int(f.Count) {
		return fmt.Sprintf("%d of the first %d", online, len(f.Groups))
	}
	return strconv.Itoa(online)
}

type cmdFailoverShow struct{ app *app }

func (c *cmdFailoverShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show ID", Short: "Show the steps of a failover", Args: cobra.ExactArgs(1),
		Long: `Shows when each step happened, and how long each part took compared with its target:

  arbitrate  until a new leader was elected, if that was necessary
  detect     until the node was declared failed
  fence      until the node could neither write nor run VMs
  place      until a VM had a new owner
  start      from the start of the VM until it was running
  whole      from the node's last response until the VM was running

If a part began on one node and ended on another, its accuracy depends on how well their clocks
agree. At most 32 VMs are shown.`,
		Example:           "  clusterctl failover show 7",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdFailoverShow) run(ctx context.Context, cl *client.Client, args []string) error {
	id, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil || id == 0 {
		return usage("%q is not the ID of a failover: use a number from `clusterctl failover list`", clean(args[0]))
	}
	res, err := cl.Cluster.FailoverList(ctx, connect.NewRequest(&apipb.FailoverListRequest{Id: id}))
	if err != nil {
		return err
	}
	for _, f := range res.Msg.Failovers {
		if c.app.asJSON() {
			return c.app.printJSON(message(f))
		}
		c.app.printFailover(f)
	}
	return nil
}

func (a *app) printFailover(f *apipb.FailoverInfo) {
	printPairs(a.out, row("Node", f.Node), row("Why", f.Reason), row("Last response", a.moment(f.HeardMs)),
		row("Declared failed", a.moment(f.FoundMs)),
		row("Fenced", a.moment(f.FencedMs)), row("Machines", f.Count), row("Targets for", f.Profile))
	proofs := grid{head: table.Row{"At", "Proof"}}
	for _, p := range f.Proofs {
		proofs.rows = append(proofs.rows, row(a.moment(p.AtMs), p.Text))
	}
	a.section("Proofs", proofs)
	machines := grid{head: table.Row{"Name", "New owner", "Since", "Starting", "Online", "Status"}}
	for _, g := range f.Groups {
		machines.rows = append(machines.rows, row(g.Name, g.To, a.moment(g.PlacedMs), a.moment(g.StartingMs), a.moment(g.OnlineMs), g.Standing))
	}
	a.section("Machines", machines)
	parts := grid{head: table.Row{"Part", "Machine", "Took", "Target", "Clocks"}}
	for _, p := range f.Parts {
		clocks := "one"
		if p.TwoClocks {
			clocks = "two"
		}
		parts.rows = append(parts.rows, row(p.Part, p.Group, millis(p.TookMs), millis(p.TargetMs), clocks))
	}
	a.section("Parts", parts)
}

// moment formats a Unix time in milliseconds. It returns "" for 0.
func (a *app) moment(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).In(a.zone).Format("2006-01-02 15:04:05.000")
}
