package cli

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdClusterShutdown struct {
	app            *app
	req            apipb.ShutdownRequest
	cancel, noWait bool
}

func (c *cmdClusterShutdown) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "shutdown", Short: "Save or stop all VMs before a power failure", Args: cobra.NoArgs,
		Long: `Saves all running VMs and stops all groups, low priorities first, and waits until nothing runs. A VM
that cannot be saved is shut down. Meanwhile nothing starts or moves. The servers stay on: switch
them off afterwards.

When the servers have restarted, everything starts again, high priorities first. --cancel does that
at once. Interrupting this command does not stop the shutdown, and several servers may run it at the
same time. plan --shutdown estimates how long it takes.`,
		Example: "  clusterctl cluster shutdown --why 'UPS on battery'\n  clusterctl cluster shutdown --cancel",
		RunE:    c.app.long(c.run),
	}
	f := cmd.Flags()
	f.BoolVar(&c.req.Stop, "stop", false, "shut the guests down instead of saving them")
	f.StringVar(&c.req.Why, "why", "", "`reason`, shown in status")
	f.BoolVar(&c.noWait, "no-wait", false, "do not wait until nothing runs")
	f.BoolVar(&c.cancel, "cancel", false, "call the shutdown off, and start everything again")
	cmd.MarkFlagsMutuallyExclusive("cancel", "stop")
	cmd.MarkFlagsMutuallyExclusive("cancel", "why")
	complete(cmd, "why", cobra.NoFileCompletions)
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
	case c.app.asJSON():
		return c.app.printJSON(message(res.Msg.Shutdown))
	case c.noWait:
		c.app.printf("The cluster is being shut down; see `clusterctl status`.\n")
		return nil
	}
	x := res.Msg.Shutdown
	c.app.printf("The cluster is shut down after %v. The servers can be switched off.\n", roundedMS(x.GetTookMs()))
	printPairs(c.app.out, row("Saved", list(x.GetSaved())), row("Stopped", list(x.GetStopped())))
	return nil
}

func (c *cmdClusterShutdown) callOff(ctx context.Context, cl *client.Client) error {
	if _, err := cl.Cluster.ShutdownCancel(ctx, connect.NewRequest(&apipb.ShutdownCancelRequest{})); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]bool{"cancelled": true})
	}
	c.app.printf("The shutdown is called off. The VMs and groups start again, high priorities first.\n")
	return nil
}

// planShutdown prints the order and the estimated duration of a shutdown.
func (a *app) planShutdown(ctx context.Context, cl *client.Client, stop bool) error {
	res, err := cl.Cluster.ShutdownPlan(ctx, connect.NewRequest(&apipb.ShutdownPlanRequest{Stop: stop}))
	switch {
	case err != nil:
		return err
	case a.asJSON():
		return a.printJSON(message(res.Msg))
	case len(res.Msg.Waves) == 0:
		a.printf("Nothing runs, so a shutdown takes no time.\n")
		return nil
	}
	p, g := res.Msg, grid{head: table.Row{"Wave", "Time", "Memory", "Saved", "Stopped"}}
	for i, w := range p.Waves {
		g.rows = append(g.rows, row(i+1, roundedMS(w.EstimateMs), memory(w.MemoryMib), list(w.Saved), list(w.Stopped)))
	}
	a.grid(g)
	a.printf("\nA shutdown takes about %v, or %v if every guest uses all of its shutdown timeout.\n",
		roundedMS(p.EstimateMs), roundedMS(p.LongestMs))
	switch {
	case stop:
	case p.Measured:
		a.printf("The last shutdown saved %d MiB of memory per second.\n", p.SaveRate)
	default:
		a.printf("That assumes that %d MiB of memory are saved per second. A trial shutdown measures the rate.\n", p.SaveRate)
	}
	return nil
}

func roundedMS(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}
