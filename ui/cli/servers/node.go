package servers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// NodeCommand returns `clusterctl node`, which groups the commands for nodes.
func NodeCommand(a *kit.App) *cobra.Command {
	return kit.Noun("node", "List, show, enrol, add, drain and remove nodes", "A node is a server of the cluster.",
		"  clusterctl node list\n  clusterctl node show s2",
		&cmdNodeList{a}, &cmdNodeShow{a}, &cmdNodeEnroll{app: a}, &cmdNodeAdd{app: a}, &cmdNodeSet{app: a},
		&cmdNodeDrain{app: a}, &cmdNodeResume{app: a}, nounQuarantine{a},
		&cmdNodeEvict{app: a}, &cmdNodeLeave{app: a})
}

type cmdNodeList struct{ app *kit.App }

func (c *cmdNodeList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the cluster's nodes", Args: cobra.NoArgs,
		Long:    "Lists the cluster's nodes with their state, vote, coordinated volumes and groups.",
		Example: "  clusterctl node list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdNodeList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.Nodes, kit.MessageJSON))
	}
	c.app.PrintGrid(kit.NodeTable(s.Nodes))
	return nil
}

type cmdNodeShow struct{ app *kit.App }

func (c *cmdNodeShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show [NODE]", Short: "Show a node of the cluster, or this server", Args: cobra.MaximumNArgs(1),
		Long: `Shows one node of the cluster. Without a name it shows the server on which it runs, even if that
does not belong to a cluster yet.`,
		Example:           "  clusterctl node show s2\n  clusterctl node show",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdNodeShow) run(ctx context.Context, cl *client.Client, args []string) error {
	if len(args) == 0 {
		return c.self(ctx, cl)
	}
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	name := kit.ResolveNode(s, args[0])
	for _, n := range s.Nodes {
		if n.Name != name {
			continue
		}
		if c.app.WantsJSON() {
			return c.app.PrintJSON(kit.DetailJSON(n))
		}
		kit.PrintPairs(c.app.Out, append([]table.Row{
			kit.Row("Name", n.Name), kit.Row("State", kit.StateWithReason(n.State, n.Reason, "up")),
			kit.Row("Down since", c.app.FormatTimestamp(n.DownSinceMs)),
			kit.Row("Vote", kit.YesNo(n.Vote)), kit.Row("Site", n.Site),
			kit.Row("Addresses", addresses(n.Addresses)), kit.Row("Coordinates", kit.CommaList(n.Coordinates)),
			kit.Row("Groups", kit.CommaList(n.Groups)),
			kit.Row("Processors", cpus(n.Cpus, n.CpuModel)), kit.Row("Memory", kit.FormatMiB(n.MemoryMib)),
			kit.Row("Accelerator", kit.StateWithReason(n.Accelerator, n.AcceleratorNote, "")), kit.Row("Watchdog", watchdogText(n.Watchdog)),
			kit.Row("Version", n.Version),
		}, slices.Concat(drainRows(n), quarantineRows(c.app, n))...)...)
		return nil
	}
	return kit.NotFoundError("node", args[0], kit.NodeNames(s))
}

// watchdogText says whether a hardware watchdog resets the node if noded hangs.
func watchdogText(w *apipb.WatchdogInfo) string {
	switch {
	case w == nil:
		return "none"
	case w.TimeoutMs == 0:
		return fmt.Sprintf("%s is not active: %s", w.Device, w.Fault)
	}
	text := fmt.Sprintf("%s resets the node after %v", w.Device, time.Duration(w.TimeoutMs)*time.Millisecond)
	if w.Late {
		text += ", which is too late: other nodes may have taken over by then"
	}
	return kit.StateWithReason(text, w.Fault, "")
}

// drainRows returns the table rows for a node's drain, and for the groups that are returning after a drain.
func drainRows(n *apipb.NodeInfo) (rows []table.Row) {
	if d := n.Drain; d != nil {
		state := d.State
		if d.Why != "" {
			state += ", for " + d.Why
		}
		if d.State == "draining" {
			state += "; " + drainText(d)
		}
		rows = append(rows, kit.Row("Drain", state), kit.Row("Moved away", kit.CommaList(d.Away)),
			kit.Row("Starts again on resume", kit.CommaList(d.Held)))
	}
	if len(n.Returning) > 0 {
		rows = append(rows, kit.Row("Returning", kit.CommaList(n.Returning)))
	}
	return rows
}

func (c *cmdNodeShow) self(ctx context.Context, cl *client.Client) error {
	res, err := cl.Node.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return err
	}
	d := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(d))
	}
	cluster := "none; add it with the line that `clusterctl node enroll` prints"
	if d.Joined {
		cluster = d.ClusterName
	}
	kit.PrintPairs(c.app.Out,
		kit.Row("Name", d.Name), kit.Row("Cluster", cluster), kit.Row("Addresses", addresses(d.Addresses)), kit.Row("Fingerprint", d.Fingerprint),
		kit.Row("Processors", cpus(d.Cpus, d.CpuModel)), kit.Row("Memory", kit.FormatMiB(d.MemoryMib)),
		kit.Row("Accelerator", kit.StateWithReason(d.Accelerator, d.AcceleratorNote, "")), kit.Row("QEMU", d.QemuVersion),
		kit.Row("System", d.Os+", Linux "+d.Kernel), kit.Row("Version", d.Version))
	return nil
}

func addresses(list []*apipb.Address) (out string) {
	for i, a := range list {
		if i > 0 {
			out += ", "
		}
		out += a.Host
	}
	return out
}

func cpus(n uint64, model string) string {
	if model == "" {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%d × %s", n, model)
}
