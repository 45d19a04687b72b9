package cli

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

type cmdDiskRemove struct{ app *app }

func (c *cmdDiskRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove DISK", Short: "Remove an unused disk from the cluster", Args: cobra.ExactArgs(1),
		Long: `Removes a disk by its name or identity. The LUN is not changed, and need not be reachable. If a
volume, a group or the witness is on it, the command names them and changes nothing.`,
		Example:           `  clusterctl disk remove "Cluster Disk 3"`,
		ValidArgsFunction: firstArgOnly(c.app.names(diskNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdDiskRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.DiskRemove(ctx, connect.NewRequest(&apipb.DiskRemoveRequest{Disk: args[0]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("%s was removed from the cluster. Its LUN (%s) was not changed.\n", clean(res.Msg.Name), clean(res.Msg.Id))
	return nil
}

type cmdSanLogout struct{ app *app }

func (c *cmdSanLogout) command() *cobra.Command {
	return &cobra.Command{
		Use: "logout PORTAL", Short: "Forget the logins to a portal", Args: cobra.ExactArgs(1),
		Long: `Forgets the logins of all nodes to an iSCSI portal, with their secrets. The portal need not be
reachable. Nodes that are added later do not log in to it. If a disk of the cluster is reached
through it, the command names the disk and changes nothing.`,
		Example:           "  clusterctl san logout 192.168.0.1:3260",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdSanLogout) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.SanLogout(ctx, connect.NewRequest(&apipb.SanLogoutRequest{Portal: args[0]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("The logins to %s are forgotten.\n", clean(res.Msg.Portal))
	if len(res.Msg.OtherNodes) > 0 {
		nodes, portal := clean(list(res.Msg.OtherNodes)), clean(shell.Quote(res.Msg.Portal))
		c.app.printf("%s did not respond. Run there later: clusterctl san logout %s\n", nodes, portal)
	}
	return nil
}

// neededKinds are the kinds of objects that explain needs takes.
var neededKinds = []string{
	"vm", "volume", "disk", "portal", "image", "network", "target", "point", "peer", "directory", "node",
}

type cmdExplainNeeds struct{ app *app }

func (c *cmdExplainNeeds) command() *cobra.Command {
	return &cobra.Command{
		Use: "needs KIND NAME", Short: "Show what needs an object, and what it needs", Args: cobra.ExactArgs(2),
		Long: "Shows what would stop working without an object, and what it needs itself. The kinds are:\n" +
			strings.Join(neededKinds, ", ") + ".\nA restore point is named TARGET/VM/ID.",
		Example:           "  clusterctl explain needs volume Volume1\n  clusterctl explain needs portal 192.168.0.1:3260",
		ValidArgsFunction: firstArgOnly(cobra.FixedCompletions(neededKinds, cobra.ShellCompDirectiveNoFileComp)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdExplainNeeds) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.NeedsShow(ctx, connect.NewRequest(&apipb.NeedsShowRequest{Kind: args[0], Name: args[1]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	name := clean(res.Msg.Object.GetName())
	if len(res.Msg.NeededBy) == 0 {
		c.app.printf("Nothing is known to need %s.\n", name)
	} else {
		c.app.printf("These need %s:\n", name)
		c.app.grid(objectTable(res.Msg.NeededBy))
	}
	if len(res.Msg.Needs) > 0 {
		c.app.printf("\n%s needs:\n", name)
		c.app.grid(objectTable(res.Msg.Needs))
	}
	if len(res.Msg.Unreadable) > 0 {
		c.app.printf("\nThis node cannot read %s now, so there may be more.\n", clean(list(res.Msg.Unreadable)))
	}
	return nil
}

func objectTable(objects []*apipb.ObjectInfo) grid {
	g := grid{head: table.Row{"Kind", "Name"}}
	for _, o := range objects {
		g.rows = append(g.rows, row(o.Kind, o.Name))
	}
	return g
}
