package servers

import (
	"cmp"
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdNodeSet struct {
	app     *kit.App
	site    string
	classes []string
	address string
}

func (c *cmdNodeSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NODE", Short: "Set a node's site, classes or address", Args: cobra.ExactArgs(1),
		Long: `--site sets the fault domain of a node: a rack, room or building whose nodes can fail together. If
there are more nodes than votes, the votes are distributed over the sites.

--class sets labels of your choice, such as big. Balancer rules migrate VMs to nodes of a class
(see balance set).

Nodes update their addresses automatically. If all nodes got new addresses while they were off,
they find each other by their host names. If these do not resolve to the new addresses, run this
command with --address on one node, once for each of the other nodes.`,
		Example: "  clusterctl node set s2 --site hall-b\n  clusterctl node set s2 --site \"\"\n  clusterctl node set s3 --class " +
			"big,ssd\n  clusterctl node set s2 --address 10.0.0.12",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NodeNames)),
	}
	cmd.Flags().StringVar(&c.site, "site", "", "`name` of the node's fault domain; empty: none")
	cmd.Flags().StringSliceVar(&c.classes, "class", nil, "all `classes` of the node; empty: none")
	cmd.Flags().StringVar(&c.address, "address", "", "`address` at which this node can reach NODE, if the address in the database is wrong")
	cmd.MarkFlagsOneRequired("site", "class", "address")
	kit.CompleteFlag(cmd, "address", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "site", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "class", cobra.NoFileCompletions)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error { return c.run(ctx, cl, cmd, args[0]) })
	return cmd
}

func (c *cmdNodeSet) run(ctx context.Context, cl *client.Client, cmd *cobra.Command, node string) error {
	r, said := &apipb.NodeSetRequest{Node: node}, map[string]any{"node": node}
	if cmd.Flags().Changed("site") {
		r.Site, said["site"] = &c.site, c.site
	}
	if cmd.Flags().Changed("class") {
		r.Classes, said["classes"] = &apipb.ClassList{Names: c.classes}, kit.OrEmpty(c.classes)
	}
	if cmd.Flags().Changed("address") {
		r.Address, said["address"] = &c.address, c.address
	}
	if _, err := cl.Cluster.NodeSet(ctx, connect.NewRequest(r)); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(said)
	}
	if r.Site != nil {
		c.app.Printf("%s is in site %q\n", kit.Sanitize(node), c.site)
	}
	if r.Address != nil {
		c.app.Printf("%s is reached at %s\n", kit.Sanitize(node), kit.Sanitize(c.address))
	}
	if r.Classes != nil {
		c.app.Printf("classes of %s: %s\n", kit.Sanitize(node), cmp.Or(kit.Sanitize(kit.CommaList(c.classes)), "none"))
	}
	return nil
}
