package vms

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdGroupCreate struct {
	app  *kit.App
	node string
}

func (c *cmdGroupCreate) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a group for addresses and services", Args: cobra.ExactArgs(1),
		Long: `Creates an empty group. Add resources to it with clusterctl resource add, then start it. For a VM,
clusterctl vm add creates the group.`,
		Example:           "  clusterctl group create shop\n  clusterctl resource add shop ip --type address ip=192.168.100.50",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.node, "node", "", "first owner `node` of the group")
	kit.CompleteFlag(cmd, "node", c.app.CompleteFromStatus(kit.NodeNames))
	return cmd
}

func (c *cmdGroupCreate) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.GroupCreate(ctx, connect.NewRequest(&apipb.GroupCreateRequest{Name: args[0], Node: c.node}))
	if err != nil {
		return err
	}
	return printVM(c.app, res.Msg.Group, "Group %s was created on %s. Add resources with clusterctl resource add.")
}

type cmdGroupStart struct {
	place  *apipb.StartPlace
	app    *kit.App
	noWait bool
}

func (c *cmdGroupStart) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "start GROUP", Short: "Start a group of resources", Args: cobra.ExactArgs(1),
		Long: "Starts a group on its owner and waits until it runs. From then on the cluster keeps it\n" +
			"running, on this node or another one.",
		Example:           "  clusterctl group start shop",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
		RunE:              c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it runs")
	c.app.AddPlaceFlag(cmd, &c.place, "`node` to start on, or best (default: the owner)")
	return cmd
}

func (c *cmdGroupStart) run(ctx context.Context, cl *client.Client, args []string) error {
	return startGroup(ctx, c.app, cl, &apipb.VmStartRequest{Name: args[0], Wait: !c.noWait, Place: c.place})
}

type cmdGroupStop struct {
	app    *kit.App
	noWait bool
}

func (c *cmdGroupStop) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "stop GROUP", Short: "Stop a group of resources", Args: cobra.ExactArgs(1),
		Long: `Stops the resources of a group in reverse order of their dependencies, and waits until all are
off. Processes that do not stop in time are killed.`,
		Example:           "  clusterctl group stop shop",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "do not wait until it is off")
	return cmd
}

func (c *cmdGroupStop) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: args[0], Wait: !c.noWait}))
	if err != nil {
		return err
	}
	if c.noWait {
		return printVM(c.app, res.Msg.Group, "%s is stopping; its owner is %s.")
	}
	return printVM(c.app, res.Msg.Group, "%s is off; its owner is %s.")
}

type cmdGroupMove struct {
	app *kit.App
	to  string
}

func (c *cmdGroupMove) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move GROUP", Short: "Stop a group of resources, and start it on another node", Args: cobra.ExactArgs(1),
		Long: `Stops a group of resources, starts it on another node, and waits until it is running there.
Without --to the cluster chooses the node. To migrate a VM without stopping it, use clusterctl
live-migrate.`,
		Example:           "  clusterctl group move shop --to s2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.to, "to", "", "target `node`")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.NodeNames))
	return cmd
}

func (c *cmdGroupMove) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.GroupMove(ctx, connect.NewRequest(&apipb.GroupMoveRequest{Name: args[0], To: c.to}))
	if err != nil {
		return err
	}
	return printVM(c.app, res.Msg.Group, "%s runs on %s.")
}

type cmdGroupRemove struct{ app *kit.App }

func (c *cmdGroupRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove GROUP", Short: "Remove a group of resources", Args: cobra.ExactArgs(1),
		Long: `Removes a group and its resources. The group must be off. To remove a VM from the cluster, use
clusterctl vm remove.`,
		Example:           "  clusterctl group remove shop",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdGroupRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := findResourceGroup(ctx, c.app, cl, args[0]); err != nil {
		return err
	}
	if _, err := cl.Cluster.VmRemove(ctx, connect.NewRequest(&apipb.VmRemoveRequest{Name: args[0]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"removed": args[0]})
	}
	c.app.Printf("%s was removed.\n", args[0])
	return nil
}
