package storage

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

type cmdDiskRemove struct{ app *kit.App }

func (c *cmdDiskRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove DISK", Short: "Remove an unused disk from the cluster", Args: cobra.ExactArgs(1),
		Long: `Removes a disk by its name or identity. The LUN is not changed, and need not be reachable. If a
volume, a group or the witness is on it, the command names them and changes nothing.`,
		Example:           `  clusterctl disk remove "Cluster Disk 3"`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.DiskNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdDiskRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.DiskRemove(ctx, connect.NewRequest(&apipb.DiskRemoveRequest{Disk: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("%s was removed from the cluster. Its LUN (%s) was not changed.\n", kit.Sanitize(res.Msg.Name), kit.Sanitize(res.Msg.Id))
	return nil
}

type cmdSanLogout struct{ app *kit.App }

func (c *cmdSanLogout) Command() *cobra.Command {
	return &cobra.Command{
		Use: "logout PORTAL", Short: "Forget the logins to a portal", Args: cobra.ExactArgs(1),
		Long: `Forgets the logins of all nodes to an iSCSI portal, with their secrets. The portal need not be
reachable. Nodes that are added later do not log in to it. If a disk of the cluster is reached
through it, the command names the disk and changes nothing.`,
		Example:           "  clusterctl san logout 192.168.0.1:3260",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdSanLogout) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Removals.SanLogout(ctx, connect.NewRequest(&apipb.SanLogoutRequest{Portal: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The logins to %s are forgotten.\n", kit.Sanitize(res.Msg.Portal))
	if len(res.Msg.OtherNodes) > 0 {
		nodes, portal := kit.Sanitize(kit.CommaList(res.Msg.OtherNodes)), kit.Sanitize(shell.Quote(res.Msg.Portal))
		c.app.Printf("%s did not respond. Run there later: clusterctl san logout %s\n", nodes, portal)
	}
	return nil
}
