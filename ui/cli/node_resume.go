package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdNodeResume struct {
	app      *app
	local    bool
	failback bool
}

func (c *cmdNodeResume) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "resume {NODE | --local}", Short: "Return a drained node to service", Args: cobra.MaximumNArgs(1),
		Long: `Ends a node's drain, even an unfinished one, so that the node accepts VMs again. VMs that were
stopped or saved for the drain start there again. VMs that were migrated away stay where they are.
With --failback they are live-migrated back, a few at a time. A VM that cannot return within ten
minutes, or whose migration fails three times, stays where it is, and an event names it.`,
		Example:           "  clusterctl node resume s1 --failback",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			name, err := nodeOrLocal(args, c.local)
			if err != nil {
				return err
			}
			return c.app.resumeNode(ctx, cl, name, c.failback)
		}),
	}
	cmd.Flags().BoolVar(&c.local, "local", false, "use the node on which this command runs")
	cmd.Flags().BoolVar(&c.failback, "failback", false, "move back the VMs and groups that the drain moved away")
	return cmd
}

func (a *app) resumeNode(ctx context.Context, cl *client.Client, name string, failback bool) error {
	res, err := cl.Cluster.NodeResume(ctx, connect.NewRequest(&apipb.NodeResumeRequest{Node: name, Failback: failback}))
	if err != nil {
		return err
	}
	r := res.Msg
	if a.asJSON() {
		return a.printJSON(map[string]any{"node": r.Node, "failback": failback, "away": orEmpty(r.Away), "started": orEmpty(r.Held)})
	}
	a.printf("%s is back in service.\n", clean(r.Node))
	if len(r.Held) > 0 {
		a.printf("Starting again: %s.\n", list(r.Held))
	}
	switch {
	case len(r.Away) == 0:
	case failback:
		a.printf("Returning to it: %s.\n", list(r.Away))
	default:
		a.printf("These stay where they are: %s.\n", list(r.Away))
	}
	return nil
}
