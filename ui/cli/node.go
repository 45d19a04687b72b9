package cli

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
)

func init() { commands = append(commands, func(a *app) maker { return nounNode{a} }) }

// nounNode groups the commands for nodes.
type nounNode struct{ app *app }

func (n nounNode) command() *cobra.Command {
	return noun("node", "List, show, enrol, add, drain and remove nodes", "A node is a server of the cluster.",
		"  clusterctl node list\n  clusterctl node show s2",
		&cmdNodeList{n.app}, &cmdNodeShow{n.app}, &cmdNodeEnroll{app: n.app}, &cmdNodeAdd{app: n.app}, &cmdNodeSet{app: n.app},
		&cmdNodeDrain{app: n.app}, &cmdNodeResume{app: n.app}, nounQuarantine(n),
		&cmdNodeEvict{app: n.app}, &cmdNodeLeave{app: n.app})
}

type cmdNodeList struct{ app *app }

func (c *cmdNodeList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the cluster's nodes", Args: cobra.NoArgs,
		Long:    "Lists the cluster's nodes with their state, vote, coordinated volumes and groups.",
		Example: "  clusterctl node list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdNodeList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.Nodes, message))
	}
	c.app.grid(nodeTable(s.Nodes))
	return nil
}

type cmdNodeShow struct{ app *app }

func (c *cmdNodeShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show [NODE]", Short: "Show a node of the cluster, or this server", Args: cobra.MaximumNArgs(1),
		Long: `Shows one node of the cluster. Without a name it shows the server on which it runs, even if that
does not belong to a cluster yet.`,
		Example:           "  clusterctl node show s2\n  clusterctl node show",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdNodeShow) run(ctx context.Context, cl *client.Client, args []string) error {
	if len(args) == 0 {
		return c.self(ctx, cl)
	}
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	name := meantNode(s, args[0])
	for _, n := range s.Nodes {
		if n.Name != name {
			continue
		}
		if c.app.asJSON() {
			return c.app.printJSON(detail(n))
		}
		printPairs(c.app.out, append([]table.Row{
			row("Name", n.Name), row("State", withReason(n.State, n.Reason, "up")), row("Down since", c.app.moment(n.DownSinceMs)),
			row("Vote", yesNo(n.Vote)), row("Site", n.Site),
			row("Addresses", addresses(n.Addresses)), row("Coordinates", list(n.Coordinates)), row("Groups", list(n.Groups)),
			row("Processors", cpus(n.Cpus, n.CpuModel)), row("Memory", memory(n.MemoryMib)),
			row("Accelerator", withReason(n.Accelerator, n.AcceleratorNote, "")), row("Watchdog", watchdogText(n.Watchdog)),
			row("Version", n.Version),
		}, slices.Concat(drainRows(n), c.app.quarantineRows(n))...)...)
		return nil
	}
	return noSuch("node", args[0], nodeNames(s))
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
	return withReason(text, w.Fault, "")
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
		rows = append(rows, row("Drain", state), row("Moved away", list(d.Away)), row("Starts again on resume", list(d.Held)))
	}
	if len(n.Returning) > 0 {
		rows = append(rows, row("Returning", list(n.Returning)))
	}
	return rows
}

// noSuch returns a not-found error for name that lists the existing names.
func noSuch(what, name string, have []string) error {
	text := fmt.Sprintf("there is no %s %q", what, name)
	if len(have) > 0 {
		text += "; available: " + list(have)
	}
	return &statusError{client.ExitNotFound, text}
}

func (c *cmdNodeShow) self(ctx context.Context, cl *client.Client) error {
	res, err := cl.Node.Describe(ctx, connect.NewRequest(&apipb.DescribeRequest{}))
	if err != nil {
		return err
	}
	d := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(message(d))
	}
	cluster := "none; add it with the line that `clusterctl node enroll` prints"
	if d.Joined {
		cluster = d.ClusterName
	}
	printPairs(c.app.out,
		row("Name", d.Name), row("Cluster", cluster), row("Addresses", addresses(d.Addresses)), row("Fingerprint", d.Fingerprint),
		row("Processors", cpus(d.Cpus, d.CpuModel)), row("Memory", memory(d.MemoryMib)),
		row("Accelerator", withReason(d.Accelerator, d.AcceleratorNote, "")), row("QEMU", d.QemuVersion),
		row("System", d.Os+", Linux "+d.Kernel), row("Version", d.Version))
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
