package storage

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// VNetCommand returns `clusterctl vnet`, which groups the commands for virtual networks.
func VNetCommand(a *kit.App) *cobra.Command {
	return kit.Noun("vnet", "Manage the virtual networks of VMs",
		`A virtual network is a name for a bridge on each node. VM settings use this name, and the bridge
can have the same name on all nodes or different names. A VM's NIC is connected to the bridge of
the node on which the VM runs. Quorate does not create bridges: each must exist and be up on its
node. Nodes with a missing bridge are reported. A virtual network can also be a VLAN of its
bridge, or a trunk of several VLANs.`,
		`  clusterctl vnet add "External Virtual Network" --bridge br0 --bridge s2=br1
  clusterctl vm create web1 --network "External Virtual Network"
  clusterctl vnet list`,
		&cmdVnetAdd{vnetChange{app: a}}, &cmdVnetSet{vnetChange{app: a}}, &cmdVnetList{a}, &cmdVnetShow{a}, &cmdVnetRemove{a})
}

// vnetChange is the common part of vnet add and vnet set.
type vnetChange struct {
	app         *kit.App
	bridges     []string
	vlan, trunk string
	given       func(flag string) bool
}

func (c *vnetChange) flags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&c.bridges, "bridge", nil, "`BRIDGE`, or NODE=BRIDGE for one node; can be repeated")
	kit.CompleteFlag(cmd, "bridge", cobra.NoFileCompletions)
	cmd.Flags().StringVar(&c.vlan, "vlan", "", "`VLAN` of the guests' untagged frames, 1 to 4094, or none")
	cmd.Flags().StringVar(&c.trunk, "trunk", "", "`VLANS` that guests use with tags, such as 10-30,40, or none")
	kit.CompleteFlag(cmd, "vlan", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "trunk", cobra.NoFileCompletions)
	c.given = cmd.Flags().Changed
}

// parseVLANs adds --vlan and --trunk to a request.
func (c *vnetChange) parseVLANs(r *apipb.VirtualNetworkSetRequest) error {
	if c.given("vlan") {
		if ids, _ := quantity.VLANs(c.vlan); len(ids) > 1 {
			return kit.UsageError("--vlan takes one VLAN: for guests that tag their frames themselves, write --trunk %s", quantity.VLANText(ids))
		}
		id, err := quantity.VLAN(c.vlan)
		if err != nil {
			return kit.UsageError("--vlan: %v", err)
		}
		r.Vlan = &id
	}
	if c.given("trunk") {
		ids, err := quantity.VLANs(c.trunk)
		if err != nil {
			return kit.UsageError("--trunk: %v", err)
		}
		r.Trunk = new(quantity.VLANText(ids))
	}
	return nil
}

// request makes the request from the flags.
func (c *vnetChange) request(name string, add bool) (*apipb.VirtualNetworkSetRequest, error) {
	r := &apipb.VirtualNetworkSetRequest{Name: name, Add: add, Nodes: map[string]string{}}
	for _, b := range c.bridges {
		node, bridge, of := strings.Cut(b, "=")
		_, twice := r.Nodes[node]
		switch {
		case of && node == "":
			return nil, kit.UsageError("--bridge %s has no node: write NODE=BRIDGE, or only BRIDGE for all nodes", b)
		case of && twice:
			return nil, kit.UsageError("--bridge is given twice for %s", node)
		case of:
			r.Nodes[node] = bridge
		case r.Bridge != nil:
			return nil, kit.UsageError("--bridge has two values for all nodes, %s and %s: write NODE=BRIDGE for one node", *r.Bridge, b)
		default:
			r.Bridge = new(b)
		}
	}
	return r, c.parseVLANs(r)
}

func (c *vnetChange) send(ctx context.Context, cl *client.Client, r *apipb.VirtualNetworkSetRequest) error {
	res, err := cl.Cluster.VirtualNetworkSet(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	return printVNet(c.app, res.Msg.Network)
}

type cmdVnetAdd struct{ vnetChange }

func (c *cmdVnetAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME --bridge BRIDGE", Short: "Create a virtual network", Args: cobra.ExactArgs(1),
		Long: `Creates a virtual network from a name and the bridge on each node. The command reports nodes on
which the bridge is missing or down, and so do validate and, for a VM in this network,
live-migrate --check.

With --vlan, guests are in that VLAN and see no tags. With --trunk, guests send and receive tagged
frames of those VLANs; their untagged frames go to the VLAN of --vlan, and are dropped without it.
Both need VLAN filtering on the bridge. Quorate adds the VLANs to the bridge's uplinks, and
validate tests whether the switches carry them.`,
		Example: "  clusterctl vnet add \"External Virtual Network\" --bridge br0\n" +
			"  clusterctl vnet add Backup --bridge br1 --bridge s2=backup0\n" +
			"  clusterctl vnet add DMZ --bridge br0 --vlan 42\n  clusterctl vnet add Routers --bridge br0 --trunk 10-30",
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	c.flags(cmd)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := c.request(args[0], true)
		if err == nil && r.Bridge == nil {
			err = kit.UsageError("name the bridge with --bridge BRIDGE")
		}
		if err != nil {
			return err
		}
		return c.send(ctx, cl, r)
	})
	return cmd
}

type cmdVnetSet struct{ vnetChange }

func (c *cmdVnetSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the bridge or the VLANs of a virtual network", Args: cobra.ExactArgs(1),
		Long: `Changes the bridge of a virtual network, for one node or for all nodes that have no setting of
their own. NODE= removes the setting of a node. Running VMs are connected to the new bridge within
seconds, without a restart, if it exists. --vlan and --trunk replace the previous value, also for
running VMs; none removes it.`,
		Example: "  clusterctl vnet set Backup --bridge s2=backup0\n  clusterctl vnet set Backup --bridge s2=\n" +
			"  clusterctl vnet set DMZ --vlan 43",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VNetNames)),
	}
	c.flags(cmd)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := c.request(args[0], false)
		if err == nil && len(c.bridges) == 0 && r.Vlan == nil && r.Trunk == nil {
			err = kit.UsageError("name a setting: --bridge BRIDGE, --bridge NODE=BRIDGE, --vlan or --trunk")
		}
		if err != nil {
			return err
		}
		return c.send(ctx, cl, r)
	})
	return cmd
}

type cmdVnetList struct{ app *kit.App }

func (c *cmdVnetList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the virtual networks", Args: cobra.NoArgs,
		Long: `Lists the virtual networks with their bridges, the VMs that have used them, and the nodes that
have a problem.`,
		Example: "  clusterctl vnet list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdVnetList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.Map(s.VirtualNetworks, kit.MessageJSON))
	}
	g := kit.Grid{Head: table.Row{"Name", "Bridge", "State", "Machines", "VLAN", "Trunk"}}
	for _, v := range s.VirtualNetworks {
		state := "on all nodes"
		var lacks []string
		for _, n := range v.Nodes {
			if n.Lacks != "" {
				lacks = append(lacks, n.Node)
			}
		}
		if len(lacks) > 0 {
			state = "problem on " + kit.CommaList(lacks)
		}
		bridges := []string{v.Bridge}
		for _, n := range v.Nodes {
			if n.Own {
				bridges = append(bridges, n.Node+"="+n.Bridge)
			}
		}
		g.Rows = append(g.Rows, kit.Row(v.Name, kit.CommaList(bridges), state, kit.CommaList(v.Machines), kit.FormatVLAN(v.Vlan), v.Trunk))
	}
	c.app.PrintGrid(g)
	return nil
}

type cmdVnetShow struct{ app *kit.App }

func (c *cmdVnetShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show a virtual network on each node", Args: cobra.ExactArgs(1),
		Long: `Shows the bridge of a virtual network on each node, any problems with their remedies, and the VMs
that have used the network.`,
		Example:           "  clusterctl vnet show \"External Virtual Network\"",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VNetNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdVnetShow) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.FetchStatus(ctx, cl)
	if err != nil {
		return err
	}
	for _, v := range s.VirtualNetworks {
		if strings.EqualFold(v.Name, args[0]) {
			return printVNet(c.app, v)
		}
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no virtual network %q: see `clusterctl vnet list`", args[0]))
}

type cmdVnetRemove struct{ app *kit.App }

func (c *cmdVnetRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a virtual network", Args: cobra.ExactArgs(1),
		Long: `Removes a virtual network. The bridges on the nodes are kept. The command is refused while the
settings of a highly available VM use the network.`,
		Example:           "  clusterctl vnet remove Backup",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VNetNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdVnetRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.VirtualNetworkRemove(ctx, connect.NewRequest(&apipb.VirtualNetworkRemoveRequest{Name: args[0]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"removed": args[0]})
	}
	c.app.Printf("The virtual network %s was removed. The bridges of the nodes are unchanged.\n", args[0])
	return nil
}

// printVNet prints a virtual network.
func printVNet(a *kit.App, v *apipb.VirtualNetworkInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(v))
	}
	pairs := []table.Row{kit.Row("Name", v.Name), kit.Row("Bridge", v.Bridge)}
	if v.Vlan != 0 {
		pairs = append(pairs, kit.Row("VLAN", kit.FormatVLAN(v.Vlan)))
	}
	if v.Trunk != "" {
		pairs = append(pairs, kit.Row("Trunk", v.Trunk))
	}
	kit.PrintPairs(a.Out, append(pairs, kit.Row("Machines", kit.CommaList(v.Machines)))...)
	a.Printf("\n")
	var nodes []table.Row
	for _, n := range v.Nodes {
		state := "ok"
		if n.Lacks != "" {
			state = n.Lacks
		}
		nodes = append(nodes, kit.Row(n.Node, n.Bridge, state))
	}
	kit.PrintTable(a.Out, table.Row{"Node", "Bridge", "State"}, nodes)
	return nil
}
