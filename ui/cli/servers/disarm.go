package servers

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// DisarmCommand returns `clusterctl disarm`.
func DisarmCommand(a *kit.App) *cobra.Command { return (&cmdDisarm{app: a}).Command() }

type cmdDisarm struct {
	app    *kit.App
	length time.Duration
	why    string
}

func (c *cmdDisarm) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disarm --for TIME", Short: "Pause all automatic actions of the cluster for a while", Args: cobra.NoArgs,
		Long: `Pauses all automatic actions of the cluster, for work on the network or the SAN: no node is
declared failed or fenced, nothing fails over, starts or restarts, drains pause, and no votes are
removed. Running VMs keep running, and administrators' commands still work. The pause ends after
the given time or with ` + "`clusterctl arm`" + `. The cluster then catches up on any actions that are still
necessary.

No outage then costs a VM its memory. A node that loses contact with the cluster keeps its VMs running
while it reaches its volumes. Otherwise it holds them, and they continue afterwards. It does stop its
services and addresses. clusterctl plan --all-networks shows what an outage would do.

The time elapses only while the cluster has a leader.`,
		Example: "  clusterctl disarm --for 30m --why 'new switch'",
		RunE:    c.app.SingleRequest(c.run),
	}
	cmd.Flags().DurationVar(&c.length, "for", 0, "`time` after which automatic actions resume, as in 30m; at most 24h")
	cmd.Flags().StringVar(&c.why, "why", "", "`reason`, shown in status")
	kit.CompleteFlag(cmd, "for", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "why", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdDisarm) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.length <= 0 {
		return kit.UsageError("give a duration, as in --for 30m")
	}
	res, err := cl.Cluster.Disarm(ctx, connect.NewRequest(&apipb.DisarmRequest{ForMs: c.length.Milliseconds(), Why: c.why}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg.Disarmed))
	}
	c.app.Printf("%s\n", kit.DisarmText(res.Msg.Disarmed))
	return nil
}

// ArmCommand returns `clusterctl arm`.
func ArmCommand(a *kit.App) *cobra.Command { return (&cmdArm{app: a}).Command() }

type cmdArm struct{ app *kit.App }

func (c *cmdArm) Command() *cobra.Command {
	return &cobra.Command{
		Use: "arm", Short: "Resume the automatic actions of the cluster", Args: cobra.NoArgs,
		Long: `Ends ` + "`clusterctl disarm`" + ` early. Automatic actions resume immediately: nodes that do not respond
are considered failed.`,
		Example: "  clusterctl arm",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			if _, err := cl.Cluster.Arm(ctx, connect.NewRequest(&apipb.ArmRequest{})); err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(map[string]bool{"armed": true})
			}
			c.app.Printf("Automatic actions are enabled.\n")
			return nil
		}),
	}
}
