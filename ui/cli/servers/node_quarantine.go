package servers

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// nounQuarantine groups the commands for quarantined nodes.
type nounQuarantine struct{ app *kit.App }

func (n nounQuarantine) Command() *cobra.Command {
	return kit.Noun("quarantine", "End the quarantine of a node that failed repeatedly",
		`A node that fails three times within an hour is quarantined when it returns: it runs only groups
that no other node can run, until an hour has passed without a failure. "node show" shows when the
quarantine ends.`,
		"  clusterctl node quarantine clear s2", &cmdQuarantineClear{n.app})
}

type cmdQuarantineClear struct{ app *kit.App }

func (c *cmdQuarantineClear) Command() *cobra.Command {
	return &cobra.Command{
		Use: "clear NODE", Short: "End a node's quarantine", Args: cobra.ExactArgs(1),
		Long: `Ends a node's quarantine early, for example after a repair, and resets its failure count. Groups
that moved to other nodes stay there unless their policy has a failback.`,
		Example:           "  clusterctl node quarantine clear s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdQuarantineClear) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.QuarantineClear(ctx, connect.NewRequest(&apipb.QuarantineClearRequest{Node: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]any{"node": res.Msg.Node, "quarantined": false})
	}
	c.app.Printf("%s is no longer quarantined.\n", kit.Sanitize(res.Msg.Node))
	return nil
}

// quarantineRows returns the table row with the end of a node's quarantine, if any.
func quarantineRows(a *kit.App, n *apipb.NodeInfo) []table.Row {
	if n.QuarantinedUntilMs == 0 {
		return nil
	}
	return []table.Row{kit.Row("Quarantined until", time.UnixMilli(n.QuarantinedUntilMs).In(a.Zone).Format("2006-01-02 15:04:05 MST"))}
}
