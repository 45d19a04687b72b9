package observe

import (
	"context"
	"fmt"
	"strconv"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// FailoverCommand returns `clusterctl failover`, which groups the commands that show past failovers.
func FailoverCommand(a *kit.App) *cobra.Command {
	return kit.Noun("failover", "Show how long failovers took, step by step",
		`The cluster records each node failure: when the node last responded, when it was declared failed
and fenced, and when each of its VMs got a new owner, was started and was running. Each duration
is shown with its target, which depends on the cluster's sensitivity. The cluster keeps the latest
32 records.`,
		"  clusterctl failover list\n  clusterctl failover show 7",
		&cmdFailoverList{a}, &cmdFailoverShow{a})
}

type cmdFailoverList struct{ app *kit.App }

func (c *cmdFailoverList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the latest failovers, oldest first", Args: cobra.NoArgs,
		Long: `Lists the latest failovers, oldest first, with the number of VMs that failed over and how many of
them are running. For the slowest VM it shows the time from the failed node's last response until
the VM was running, and the target for that time.`,
		Example: "  clusterctl failover list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdFailoverList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.FailoverList(ctx, connect.NewRequest(&apipb.FailoverListRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(res.Msg.Failovers, kit.MessageJSON))
	}
	g := kit.Grid{Head: table.Row{"ID", "Node", "Declared failed", "Fenced", "Machines", "Online", "Slowest", "Target", "Why"}}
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
				slowest = kit.Millis(p.TookMs).String()
				target = kit.Millis(p.TargetMs).String()
			}
		}
		g.Rows = append(g.Rows,
			kit.Row(f.Id, f.Node, c.app.FormatTimestamp(f.FoundMs), kit.YesNo(f.FencedMs != 0), f.Count, onlineOf(online, f),
				slowest, target, f.Reason))
	}
	c.app.PrintGrid(g)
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

type cmdFailoverShow struct{ app *kit.App }

func (c *cmdFailoverShow) Command() *cobra.Command {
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
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdFailoverShow) run(ctx context.Context, cl *client.Client, args []string) error {
	id, err := strconv.ParseUint(args[0], 10, 64)
	if err != nil || id == 0 {
		return kit.UsageError("%q is not the ID of a failover: use a number from `clusterctl failover list`", kit.Sanitize(args[0]))
	}
	res, err := cl.Cluster.FailoverList(ctx, connect.NewRequest(&apipb.FailoverListRequest{Id: id}))
	if err != nil {
		return err
	}
	for _, f := range res.Msg.Failovers {
		if c.app.WantsJSON() {
			return c.app.PrintJSON(kit.MessageJSON(f))
		}
		printFailover(c.app, f)
	}
	return nil
}

func printFailover(a *kit.App, f *apipb.FailoverInfo) {
	kit.PrintPairs(a.Out, kit.Row("Node", f.Node), kit.Row("Why", f.Reason), kit.Row("Last response", a.FormatTimestamp(f.HeardMs)),
		kit.Row("Declared failed", a.FormatTimestamp(f.FoundMs)),
		kit.Row("Fenced", a.FormatTimestamp(f.FencedMs)), kit.Row("Machines", f.Count), kit.Row("Targets for", f.Profile))
	proofs := kit.Grid{Head: table.Row{"At", "Proof"}}
	for _, p := range f.Proofs {
		proofs.Rows = append(proofs.Rows, kit.Row(a.FormatTimestamp(p.AtMs), p.Text))
	}
	a.PrintSection("Proofs", proofs)
	machines := kit.Grid{Head: table.Row{"Name", "New owner", "Since", "Starting", "Online", "Status"}}
	for _, g := range f.Groups {
		machines.Rows = append(machines.Rows,
			kit.Row(g.Name, g.To, a.FormatTimestamp(g.PlacedMs), a.FormatTimestamp(g.StartingMs), a.FormatTimestamp(g.OnlineMs), g.Standing))
	}
	a.PrintSection("Machines", machines)
	parts := kit.Grid{Head: table.Row{"Part", "Machine", "Took", "Target", "Clocks"}}
	for _, p := range f.Parts {
		clocks := "one"
		if p.TwoClocks {
			clocks = "two"
		}
		parts.Rows = append(parts.Rows, kit.Row(p.Part, p.Group, kit.Millis(p.TookMs), kit.Millis(p.TargetMs), clocks))
	}
	a.PrintSection("Parts", parts)
}
