package cli

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounNetwork{a} }) }

// nounNetwork groups the commands for the networks between nodes.
type nounNetwork struct{ app *app }

func (n nounNetwork) command() *cobra.Command {
	return noun("network", "List and set the cluster's networks",
		`The cluster finds its networks by the subnets of the nodes' addresses. Nodes communicate over all
networks with the role cluster or cluster-and-client at the same time; if one fails, there is
only a warning. The cluster does not use networks with the role none, which is the default for
the SAN.`,
		"  clusterctl network list\n  clusterctl network set \"Cluster Network 2\" --name Migration --metric 500",
		&cmdNetworkList{n.app}, &cmdNetworkSet{app: n.app}, nounNetworkPlan(n))
}

type cmdNetworkList struct{ app *app }

func (c *cmdNetworkList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the cluster's networks", Args: cobra.NoArgs,
		Long:    "Lists the networks in order of preference, with their role, the nodes' addresses, and\nthe nodes that cannot be reached there.",
		Example: "  clusterctl network list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdNetworkList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.Networks, message))
	}
	c.app.grid(networkTable(s.Networks))
	return nil
}

func networkTable(networks []*apipb.NetworkInfo) grid {
	g := grid{head: table.Row{"Name", "Subnet", "Role", "Metric", "Migration", "Nodes", "State"}}
	for _, n := range networks {
		var nodes []string
		for _, a := range n.Addresses {
			nodes = append(nodes, a.Node+" "+a.Host)
		}
		g.rows = append(g.rows, row(n.Name, n.Subnet, n.Role, n.Metric, migrationPlace(n), list(nodes), withReason(n.State, n.Detail, "up")))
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
	app   *app
	req   apipb.NetworkSetRequest
	order uint32
}

func (c *cmdNetworkSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NETWORK", Short: "Set a network's name, role or metric", Args: cobra.ExactArgs(1),
		Long: `Sets the name, role or metric of a network. NETWORK is its name or its subnet. A role is refused
if two nodes would then have no network in common. VMs migrate over the networks that have a
migration order, lowest number first. If no network has one, they migrate over any network that
both nodes share, client networks last.`,
		Example:           "  clusterctl network set 192.168.101.0/24 --name Migration --role cluster --metric 500",
		ValidArgsFunction: firstArgOnly(c.app.names(networkNames)),
	}
	f := cmd.Flags()
	cmd.RunE = c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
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
	complete(cmd, "migration-order", cobra.NoFileCompletions)
	complete(cmd, "role", cobra.FixedCompletions([]string{"cluster", "cluster-and-client", "none"}, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "name", cobra.NoFileCompletions)
	complete(cmd, "metric", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdNetworkSet) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.req.Name == "" && c.req.Role == "" && c.req.Metric == 0 && c.req.MigrationOrder == nil {
		return usage("name a setting: --name, --role, --metric or --migration-order")
	}
	c.req.Network = args[0]
	res, err := cl.Cluster.NetworkSet(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg.Network))
	}
	c.app.grid(networkTable([]*apipb.NetworkInfo{res.Msg.Network}))
	return nil
}

func networkNames(s *apipb.StatusResponse) (out []string) {
	for _, n := range s.Networks {
		out = append(out, n.Name)
	}
	return out
}
