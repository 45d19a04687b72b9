package servers

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdServerStop struct {
	app           *kit.App
	action        string // reboot or off
	force         string
	withoutQuorum bool
}

func (c *cmdServerStop) Command() *cobra.Command {
	short := "Drain a node, and restart its server"
	if c.action == "off" {
		short = "Drain a node, and switch its server off"
	}
	cmd := &cobra.Command{
		Use: c.action + " NODE", Short: short, Args: cobra.ExactArgs(1),
		Long: short + `. The node takes its VMs back after its next boot,
unless it was already drained. It is refused if the other nodes would lose their quorum.`,
		Example:           "  clusterctl server " + c.action + " s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.force, "force", "", "`action` for VMs that cannot be migrated: stop, save or wait (default: refuse)")
	cmd.Flags().BoolVar(&c.withoutQuorum, "without-quorum", false, "even if the other nodes lose their quorum")
	kit.CompleteFlag(cmd, "force", cobra.FixedCompletions([]string{"stop", "save", "wait"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdServerStop) run(ctx context.Context, cl *client.Client, args []string) error {
	name := args[0]
	power := func(check bool) error {
		request := &apipb.ServerPowerRequest{Node: name, Action: c.action, Check: check, WithoutQuorum: c.withoutQuorum}
		_, err := cl.Servers.ServerPower(ctx, connect.NewRequest(request))
		return err
	}
	if err := power(true); err != nil {
		return err
	}
	drain := &cmdNodeDrain{app: c.app}
	node, err := drain.fetchNode(ctx, cl, name)
	if err != nil {
		return err
	}
	began, begun := c.app.Now(), &apipb.NodeDrainResponse{Node: node.GetName()}
	if request := c.drainRequest(node); request != nil {
		res, err := cl.Cluster.NodeDrain(ctx, connect.NewRequest(request))
		if err != nil {
			return err
		}
		begun = res.Msg
	}
	if err := drain.follow(ctx, cl, begun, began); err != nil { // it also prints the JSON
		return err
	}
	if err := power(false); err != nil || c.app.WantsJSON() {
		return err
	}
	c.app.Printf("%s is shutting down.\n", kit.Sanitize(begun.Node))
	return nil
}

// drainRequest begins the node's drain, or gives --force to one that is in progress. It returns nil if neither is needed.
func (c *cmdServerStop) drainRequest(node *apipb.NodeInfo) *apipb.NodeDrainRequest {
	switch {
	case node.Drain == nil:
		return &apipb.NodeDrainRequest{Node: node.Name, Force: c.force, Shutdown: true}
	case node.Drain.State == "draining" && c.force != "":
		return &apipb.NodeDrainRequest{Node: node.Name, Force: c.force, Shutdown: node.Drain.Shutdown, Why: node.Drain.Why}
	}
	return nil
}

type cmdServerOn struct{ app *kit.App }

func (c *cmdServerOn) Command() *cobra.Command {
	return &cobra.Command{
		Use: "on NODE", Short: "Switch a server on through its fence agent", Args: cobra.ExactArgs(1),
		Long:              "Switches a server on through its fence agent (see fence set). This needs no quorum.",
		Example:           "  clusterctl server on s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Servers.ServerPower(ctx, connect.NewRequest(&apipb.ServerPowerRequest{Node: args[0], Action: "on"}))
			switch {
			case err != nil:
				return err
			case c.app.WantsJSON():
				return c.app.PrintJSON(kit.MessageJSON(res.Msg))
			}
			c.app.Printf("%s was switched on.\n", kit.Sanitize(res.Msg.Node))
			return nil
		}),
	}
}
