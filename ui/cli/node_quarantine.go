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

// nounQuarantine groups the commands for quarantined nodes.
type nounQuarantine struct{ app *app }

func (n nounQuarantine) command() *cobra.Command {
	return noun("quarantine", "End the quarantine of a node that failed repeatedly",
		`A node that fails three times within an hour is quarantined when it returns: it runs only groups
that no other node can run, until an hour has passed without a failure. "node show" shows when the
quarantine ends.`,
		"  clusterctl node quarantine clear s2", &cmdQuarantineClear{n.app})
}

type cmdQuarantineClear struct{ app *app }

func (c *cmdQuarantineClear) command() *cobra.Command {
	return &cobra.Command{
		Use: "clear NODE", Short: "End a node's quarantine", Args: cobra.ExactArgs(1),
		Long: `Ends a node's quarantine early, for example after a repair, and resets its failure count. Groups
that moved to other nodes stay there unless their policy has a failback.`,
		Example:           "  clusterctl node quarantine clear s2",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdQuarantineClear) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.QuarantineClear(ctx, connect.NewRequest(&apipb.QuarantineClearRequest{Node: args[0]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]any{"node": res.Msg.Node, "quarantined": false})
	}
	c.app.printf("%s is no longer quarantined.\n", clean(res.Msg.Node))
	return nil
}

// quarantineRows returns the table row with the end of a node's quarantine, if any.
func (a *app) quarantineRows(n *apipb.NodeInfo) []table.Row {
	if n.QuarantinedUntilMs == 0 {
		return nil
	}
	return []table.Row{row("Quarantined until", time.UnixMilli(n.QuarantinedUntilMs).In(a.zone).Format("2006-01-02 15:04:05 MST"))}
}
