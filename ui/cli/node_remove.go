package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdNodeEvict struct{ app *app }

func (c *cmdNodeEvict) command() *cobra.Command {
	return &cobra.Command{
		Use: "evict NODE", Short: "Remove a node from the cluster", Args: cobra.ExactArgs(1),
		Long: `Removes a node from the cluster and waits until that is done. If the node is up, migrate its VMs
away first (see node drain); the node then stops its services and leaves the cluster. If the node
is down, it must be fenced; should it start again, it learns that it was removed. You can add it
again as a new node with ` + "`clusterctl node add`" + `, for example after its system disk was replaced.

A silent node is fenced first, as by fence now. An isolated node is refused, because its VMs run.`,
		Example:           "  clusterctl node evict s2",
		ValidArgsFunction: firstArgOnly(c.app.names(nodeNames)),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			return c.app.removeNode(ctx, cl, args[0])
		}),
	}
}

type cmdNodeLeave struct{ app *app }

func (c *cmdNodeLeave) command() *cobra.Command {
	return &cobra.Command{
		Use: "leave", Short: "Remove this node from its cluster", Args: cobra.NoArgs,
		Long: `Removes this node from the cluster. Migrate its VMs away first (see node drain). The node hands
over the volumes that it coordinates, stops its services and leaves the cluster.`,
		Example: "  clusterctl node leave",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			return c.app.removeNode(ctx, cl, "")
		}),
	}
}

// removeNode removes the named node, or the node that handles the request if name is empty.
func (a *app) removeNode(ctx context.Context, cl *client.Client, name string) error {
	res, err := cl.Cluster.NodeRemove(ctx, connect.NewRequest(&apipb.NodeRemoveRequest{Node: name}))
	if err != nil {
		return err
	}
	if a.asJSON() {
		return a.printJSON(map[string]string{"removed": res.Msg.Node})
	}
	a.printf("%s was removed from the cluster.\n", clean(res.Msg.Node))
	return nil
}
