package cli

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
)

func init() { commands = append(commands, func(a *app) maker { return nounVnet{a} }) }

// nounVnet groups the commands for virtual networks.
type nounVnet struct{ app *app }

func (n nounVnet) command() *cobra.Command {
	return noun("vnet", "Manage the virtual networks of VMs",
		`A virtual network is a name for a bridge on each node. VM settings use this name, and the bridge
can have the same name on all nodes or different names. A VM's NIC is connected to the bridge of
the node on which the VM runs. Quorate does not create bridges: each must exist and be up on its
node. Nodes with a missing bridge are reported. A virtual network can also be a VLAN of its
bridge, or a trunk of several VLANs.`,
		`  clusterctl vnet add "External Virtual Network" --bridge br0 --bridge s2=br1
  clusterctl vm create web1 --network "External Virtual Network"
  clusterctl vnet list`,
		&cmdVnetAdd{vnetChange{app: n.app}}, &cmdVnetSet{vnetChange{app: n.app}}, &cmdVnetList{n.app}, &cmdVnetShow{n.app}, &cmdVnetRemove{n.app})
}

// vnetChange is the common part of vnet add and vnet set.
type vnetChange struct {
	app         *app
	bridges     []string
	vlan, trunk string
	given       func(flag string) bool
}

func (c *vnetChange) flags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&c.bridges, "bridge", nil, "`BRIDGE`, or NODE=BRIDGE for one node; can be repeated")
	complete(cmd, "bridge", cobra.NoFileCompletions)
	cmd.Flags().StringVar(&c.vlan, "vlan", "", "`VLAN` of the guests' untagged frames, 1 to 4094, or none")
	cmd.Flags().StringVar(&c.trunk, "trunk", "", "`VLANS` that guests use with tags, such as 10-30,40, or none")
	complete(cmd, "vlan", cobra.NoFileCompletions)
	complete(cmd, "trunk", cobra.NoFileCompletions)
	c.given = cmd.Flags().Changed
}

// parseVLANs adds --vlan and --trunk to a request.
func (c *vnetChange) parseVLANs(r *apipb.VirtualNetworkSetRequest) error {
	if c.given("vlan") {
		if ids, _ := quantity.VLANs(c.vlan); len(ids) > 1 {
			return usage("--vlan takes one VLAN: for guests that tag their frames themselves, write --trunk %s", quantity.VLANText(ids))
		}
		id, err := quantity.VLAN(c.vlan)
		if err != nil {
			return usage("--vlan: %v", err)
		}
		r.Vlan = &id
	}
	if c.given("trunk") {
		ids, err := quantity.VLANs(c.trunk)
		if err != nil {
			return usage("--trunk: %v", err)
		}
		r.Trunk = proto.String(quantity.VLANText(ids))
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
			return nil, usage("--bridge %s has no node: write NODE=BRIDGE, or only BRIDGE for all nodes", b)
		case of && twice:
			return nil, usage("--bridge is given twice for %s", node)
		case of:
			r.Nodes[node] = bridge
		case r.Bridge != nil:
			return nil, usage("--bridge has two values for all nodes, %s and %s: write NODE=BRIDGE for one node", *r.Bridge, b)
		default:
			r.Bridge = proto.String(b)
		}
	}
	return r, c.parseVLANs(r)
}

func (c *vnetChange) send(ctx context.Context, cl *client.Client, r *apipb.VirtualNetworkSetRequest) error {
	res, err := cl.Cluster.VirtualNetworkSet(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	// A node of an older version ignores fields that it does not know.
	if v := res.Msg.Network; r.Vlan != nil && v.GetVlan() != *r.Vlan || r.Trunk != nil && v.GetTrunk() != *r.Trunk {
		return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf("the VLANs of the virtual network %s were not set, because "+
			"the node's version does not support them: upgrade all nodes, then set them with `clusterctl vnet set`", r.Name))
	}
	return c.app.vnet(res.Msg.Network)
}

type cmdVnetAdd struct{ vnetChange }

func (c *cmdVnetAdd) command() *cobra.Command {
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
	cmd.RunE = c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := c.request(args[0], true)
		if err == nil && r.Bridge == nil {
			err = usage("name the bridge with --bridge BRIDGE")
		}
		if err != nil {
			return err
		}
		return c.send(ctx, cl, r)
	})
	return cmd
}

type cmdVnetSet struct{ vnetChange }

func (c *cmdVnetSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the bridge or the VLANs of a virtual network", Args: cobra.ExactArgs(1),
		Long: `Changes the bridge of a virtual network, for one node or for all nodes that have no setting of
their own. NODE= removes the setting of a node. Running VMs are connected to the new bridge within
seconds, without a restart, if it exists. --vlan and --trunk replace the previous value, also for
running VMs; none removes it.`,
		Example: "  clusterctl vnet set Backup --bridge s2=backup0\n  clusterctl vnet set Backup --bridge s2=\n" +
			"  clusterctl vnet set DMZ --vlan 43",
		ValidArgsFunction: firstArgOnly(c.app.names(vnetNames)),
	}
	c.flags(cmd)
	cmd.RunE = c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := c.request(args[0], false)
		if err == nil && len(c.bridges) == 0 && r.Vlan == nil && r.Trunk == nil {
			err = usage("name a setting: --bridge BRIDGE, --bridge NODE=BRIDGE, --vlan or --trunk")
		}
		if err != nil {
			return err
		}
		return c.send(ctx, cl, r)
	})
	return cmd
}

type cmdVnetList struct{ app *app }

func (c *cmdVnetList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the virtual networks", Args: cobra.NoArgs,
		Long: `Lists the virtual networks with their bridges, the VMs that have used them, and the nodes that
have a problem.`,
		Example: "  clusterctl vnet list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdVnetList) run(ctx context.Context, cl *client.Client, _ []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(s.VirtualNetworks, message))
	}
	g := grid{head: table.Row{"Name", "Bridge", "State", "Machines", "VLAN", "Trunk"}}
	for _, v := range s.VirtualNetworks {
		state := "on all nodes"
		var lacks []string
		for _, n := range v.Nodes {
			if n.Lacks != "" {
				lacks = append(lacks, n.Node)
			}
		}
		if len(lacks) > 0 {
			state = "problem on " + list(lacks)
		}
		bridges := []string{v.Bridge}
		for _, n := range v.Nodes {
			if n.Own {
				bridges = append(bridges, n.Node+"="+n.Bridge)
			}
		}
		g.rows = append(g.rows, row(v.Name, list(bridges), state, list(v.Machines), vlanText(v.Vlan), v.Trunk))
	}
	c.app.grid(g)
	return nil
}

type cmdVnetShow struct{ app *app }

func (c *cmdVnetShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show a virtual network on each node", Args: cobra.ExactArgs(1),
		Long: `Shows the bridge of a virtual network on each node, any problems with their remedies, and the VMs
that have used the network.`,
		Example:           "  clusterctl vnet show \"External Virtual Network\"",
		ValidArgsFunction: firstArgOnly(c.app.names(vnetNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdVnetShow) run(ctx context.Context, cl *client.Client, args []string) error {
	s, err := c.app.status(ctx, cl)
	if err != nil {
		return err
	}
	for _, v := range s.VirtualNetworks {
		if strings.EqualFold(v.Name, args[0]) {
			return c.app.vnet(v)
		}
	}
	return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no virtual network %q: see `clusterctl vnet list`", args[0]))
}

type cmdVnetRemove struct{ app *app }

func (c *cmdVnetRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a virtual network", Args: cobra.ExactArgs(1),
		Long: `Removes a virtual network. The bridges on the nodes are kept. The command is refused while the
settings of a highly available VM use the network.`,
		Example:           "  clusterctl vnet remove Backup",
		ValidArgsFunction: firstArgOnly(c.app.names(vnetNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdVnetRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Cluster.VirtualNetworkRemove(ctx, connect.NewRequest(&apipb.VirtualNetworkRemoveRequest{Name: args[0]})); err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(map[string]string{"removed": args[0]})
	}
	c.app.printf("The virtual network %s was removed. The bridges of the nodes are unchanged.\n", args[0])
	return nil
}

// vnet prints a virtual network.
func (a *app) vnet(v *apipb.VirtualNetworkInfo) error {
	if a.asJSON() {
		return a.printJSON(message(v))
	}
	pairs := []table.Row{row("Name", v.Name), row("Bridge", v.Bridge)}
	if v.Vlan != 0 {
		pairs = append(pairs, row("VLAN", vlanText(v.Vlan)))
	}
	if v.Trunk != "" {
		pairs = append(pairs, row("Trunk", v.Trunk))
	}
	printPairs(a.out, append(pairs, row("Machines", list(v.Machines)))...)
	a.printf("\n")
	var nodes []table.Row
	for _, n := range v.Nodes {
		state := "ok"
		if n.Lacks != "" {
			state = n.Lacks
		}
		nodes = append(nodes, row(n.Node, n.Bridge, state))
	}
	printTable(a.out, table.Row{"Node", "Bridge", "State"}, nodes)
	return nil
}

func vnetNames(s *apipb.StatusResponse) (out []string) {
	for _, v := range s.VirtualNetworks {
		out = append(out, v.Name)
	}
	return out
}
