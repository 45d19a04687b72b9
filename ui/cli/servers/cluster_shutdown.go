package servers

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdClusterShutdown struct {
	app            *kit.App
	req            apipb.ShutdownRequest
	cancel, noWait bool
}

func (c *cmdClusterShutdown) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "shutdown", Short: "Save or stop all VMs before a power failure", Args: cobra.NoArgs,
		Long: `Saves all running VMs and stops all groups, low priorities first, and waits until nothing runs. A VM
that cannot be saved is shut down. Meanwhile nothing starts or moves. The servers stay on: switch
them off afterwards.

When the servers have restarted, everything starts again, high priorities first. --cancel does that
at once. Interrupting this command does not stop the shutdown, and several servers may run it at the
same time. plan --shutdown estimates how long it takes.`,
		Example: "  clusterctl cluster shutdown --why 'UPS on battery'\n  clusterctl cluster shutdown --cancel",
		RunE:    c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.BoolVar(&c.req.Stop, "stop", false, "shut the guests down instead of saving them")
	f.StringVar(&c.req.Why, "why", "", "`reason`, shown in status")
	f.BoolVar(&c.noWait, "no-wait", false, "do not wait until nothing runs")
	f.BoolVar(&c.cancel, "cancel", false, "call the shutdown off, and start everything again")
	cmd.MarkFlagsMutuallyExclusive("cancel", "stop")
	cmd.MarkFlagsMutuallyExclusive("cancel", "why")
	kit.CompleteFlag(cmd, "why", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdClusterShutdown) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.cancel {
		return c.callOff(ctx, cl)
	}
	c.req.Wait = !c.noWait
	res, err := cl.Cluster.Shutdown(ctx, connect.NewRequest(&c.req))
	switch {
	case err != nil:
		return err
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.MessageJSON(res.Msg.Shutdown))
	case c.noWait:
		c.app.Printf("The cluster is being shut down; see `clusterctl status`.\n")
		return nil
	}
	x := res.Msg.Shutdown
	c.app.Printf("The cluster is shut down after %v. The servers can be switched off.\n", kit.RoundedMillis(x.GetTookMs()))
	kit.PrintPairs(c.app.Out, kit.Row("Saved", kit.CommaList(x.GetSaved())), kit.Row("Stopped", kit.CommaList(x.GetStopped())))
	return nil
}

func (c *cmdClusterShutdown) callOff(ctx context.Context, cl *client.Client) error {
	if _, err := cl.Cluster.ShutdownCancel(ctx, connect.NewRequest(&apipb.ShutdownCancelRequest{})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]bool{"cancelled": true})
	}
	c.app.Printf("The shutdown is called off. The VMs and groups start again, high priorities first.\n")
	return nil
}
