package storage

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// NetworkCommand returns `clusterctl network`, which groups the commands for the networks between nodes.
func NetworkCommand(a *kit.App) *cobra.Command {
	return kit.Noun("network", "List and set the cluster's networks",
		`The cluster finds its networks by the subnets of the nodes' addresses. Nodes communicate over all
networks with the role cluster or cluster-and-client at the same time; if one fails, there is
only a warning. The cluster does not use networks with the role none, which is the default for
the SAN.`,
		"  clusterctl network list\n  clusterctl network set \"Cluster Network 2\" --name Migration --metric 500",
		&cmdNetworkList{a}, &cmdNetworkSet{app: a}, nounNetworkPlan{a})
}

type cmdNetworkList struct{ app *kit.App }

func (c *cmdNetworkList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the cluster's networks", Args: cobra.NoArgs,
		Long:    "Lists the networks in order of preference, with their role, the nodes' addresses, and\nthe nodes that cannot be reached there.",
		Example: "  clusterctl network list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdNetworkList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.Networks, kit.MessageJSON))
	}
	c.app.PrintGrid(networkTable(s.Networks))
	return nil
}

func networkTable(networks []*apipb.NetworkInfo) kit.Grid {
	g := kit.Grid{Head: table.Row{"Name", "Subnet", "Role", "Metric", "Migration", "Nodes", "State"}}
	for _, n := range networks {
		var nodes []string
		for _, a := range n.Addresses {
			nodes = append(nodes, a.Node+" "+a.Host)
		}
		g.Rows = append(g.Rows,
			kit.Row(n.Name, n.Subnet, n.Role, n.Metric, migrationPlace(n), kit.CommaList(nodes), kit.StateWithReason(n.State, n.Detail, "up")))
	}
	return g
}

// migrationPlace is the position of a network in the migration order.
func migrationPlace(n *apipb.NetworkInfo) string {
	if n.MigrationOrder == 0 {
		return ""
	}
	return fmt.Sprint(n.MigrationOrder)
}

type cmdNetworkSet struct {
	app   *kit.App
	req   apipb.NetworkSetRequest
	order uint32
}

func (c *cmdNetworkSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NETWORK", Short: "Set a network's name, role or metric", Args: cobra.ExactArgs(1),
		Long: `Sets the name, role or metric of a network. NETWORK is its name or its subnet. A role is refused
if two nodes would then have no network in common. VMs migrate over the networks that have a
migration order, lowest number first. If no network has one, they migrate over any network that
both nodes share, client networks last.`,
		Example:           "  clusterctl network set 192.168.101.0/24 --name Migration --role cluster --metric 500",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.NetworkNames)),
	}
	f := cmd.Flags()
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		if f.Changed("migration-order") {
			c.req.MigrationOrder = &c.order
		}
		return c.run(ctx, cl, args)
	})
	f.StringVar(&c.req.Name, "name", "", "the new `name`")
	f.StringVar(&c.req.Role, "role", "", "`role`: cluster, cluster-and-client or none")
	f.Uint32Var(&c.req.Metric, "metric", 0, "`number`: the network with the lowest metric is preferred")
	f.Uint32Var(&c.order, "migration-order", 0,
		"`number`: VMs migrate over the network with the lowest number; 0 removes the network from the order")
	kit.CompleteFlag(cmd, "migration-order", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "role",
		cobra.FixedCompletions([]string{"cluster", "cluster-and-client", "none"}, cobra.ShellCompDirectiveNoFileComp))
	kit.CompleteFlag(cmd, "name", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "metric", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdNetworkSet) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.req.Name == "" && c.req.Role == "" && c.req.Metric == 0 && c.req.MigrationOrder == nil {
		return kit.UsageError("name a setting: --name, --role, --metric or --migration-order")
	}
	c.req.Network = args[0]
	res, err := cl.Cluster.NetworkSet(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg.Network))
	}
	c.app.PrintGrid(networkTable([]*apipb.NetworkInfo{res.Msg.Network}))
	return nil
}
