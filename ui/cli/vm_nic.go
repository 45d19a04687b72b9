package cli

import (
	"context"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// nounVMNic groups the commands for a VM's NICs.
type nounVMNic struct{ app *app }

func (n nounVMNic) command() *cobra.Command {
	return noun("nic", "Add, change and remove a VM's NICs",
		`Changes the network interfaces (NICs) of a VM. A NIC is named by its MAC address, or by its
network if it is the VM's only NIC on that network.`,
		`  clusterctl vm nic list web1
  clusterctl vm nic add web1 --network "External Virtual Network"
  clusterctl vm nic set web1 52:54:00:8f:89:c1 --network Backup`,
		&cmdVMNicList{n.app}, &cmdVMNicAdd{app: n.app}, &cmdVMNicSet{app: n.app}, &cmdVMNicRemove{n.app})
}

type cmdVMNicList struct{ app *app }

func (c *cmdVMNicList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list NAME", Short: "List a VM's NICs", Args: cobra.ExactArgs(1),
		Long:              "Lists the NICs of a VM.",
		Example:           "  clusterctl vm nic list web1",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdVMNicList) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.VmShow(ctx, connect.NewRequest(&apipb.VmShowRequest{Name: args[0]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(each(res.Msg.Cards, message))
	}
	var rows []table.Row
	for _, n := range res.Msg.Cards {
		rows = append(rows, row(n.Mac, networkText(n), n.Model, vlanText(n.Vlan), waitOf(res.Msg, "card "+n.Mac)))
	}
	printTable(c.app.out, table.Row{"Card", "Network", "Model", "VLAN", "At the next start"}, rows)
	c.app.printLeaving(res.Msg, "card ")
	return nil
}

func networkText(n *apipb.VmCardInfo) string {
	if n.Disconnected {
		return n.Network + " (disconnected)"
	}
	return n.Network
}

func vlanText(tag uint32) string { return strings.TrimPrefix(strconv.Itoa(int(tag)), "0") }

const (
	nicNetworkHelp = "virtual `network`, or a bridge that all nodes have"
	nicModelHelp   = "`virtio`, or e1000e for guests without drivers"
	nicVLANHelp    = "VLAN `tag` of the NIC's frames on the bridge; 0: none"
)

var modelWords = cobra.FixedCompletions([]string{"virtio", "e1000e"}, cobra.ShellCompDirectiveNoFileComp)

type cmdVMNicAdd struct {
	app  *app
	card apipb.VmCardAdd
}

func (c *cmdVMNicAdd) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add a NIC to a VM", Args: cobra.ExactArgs(1),
		Long:              "Adds a NIC. The command prints its MAC address, and whether a running VM gets the NIC immediately.",
		Example:           "  clusterctl vm nic add web1 --network \"External Virtual Network\"",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			return c.app.change(ctx, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_AddCard{AddCard: &c.card}},
				"%[2]s was added to %[1]s.")
		}),
	}
	f := cmd.Flags()
	f.StringVar(&c.card.Network, "network", "", nicNetworkHelp)
	f.StringVar(&c.card.Mac, "mac", "", "MAC `address` of the NIC (default: a new one)")
	f.StringVar(&c.card.Model, "model", "", nicModelHelp+" (default: same as the first NIC, else e1000e for Windows)")
	f.Uint32Var(&c.card.Vlan, "vlan", 0, nicVLANHelp)
	_ = cmd.MarkFlagRequired("network") // the flag exists
	complete(cmd, "network", c.app.names(vnetNames))
	complete(cmd, "model", modelWords)
	return cmd
}

type cmdVMNicSet struct {
	app            *app
	network, model string
	vlan           uint32
	disconnected   bool
}

func (c *cmdVMNicSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME CARD", Short: "Change a NIC", Args: cobra.ExactArgs(2),
		Long: `Changes the given settings of a NIC. A running VM is disconnected or connected to another network
immediately, but gets another model only when it is stopped and started.`,
		Example:           "  clusterctl vm nic set web1 52:54:00:8f:89:c1 --network Backup",
		ValidArgsFunction: c.app.devicesOf(cardAddresses),
	}
	f := cmd.Flags()
	f.StringVar(&c.network, "network", "", nicNetworkHelp)
	f.StringVar(&c.model, "model", "", nicModelHelp)
	f.Uint32Var(&c.vlan, "vlan", 0, nicVLANHelp)
	f.BoolVar(&c.disconnected, "disconnected", false, "pull the NIC's cable; --disconnected=false plugs it in")
	cmd.MarkFlagsOneRequired("network", "model", "vlan", "disconnected")
	complete(cmd, "network", c.app.names(vnetNames))
	complete(cmd, "model", modelWords)
	cmd.RunE = c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
		set, r := f.Changed, &apipb.VmCardSet{Card: args[1]}
		if set("network") {
			r.Network = &c.network
		}
		if set("model") {
			r.Model = &c.model
		}
		if set("vlan") {
			r.Vlan = &c.vlan
		}
		if set("disconnected") {
			r.Disconnected = &c.disconnected
		}
		return c.app.change(ctx, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_SetCard{SetCard: r}},
			"The NIC of %s was changed.")
	})
	return cmd
}

type cmdVMNicRemove struct{ app *app }

func (c *cmdVMNicRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME CARD", Short: "Remove a NIC from a VM", Args: cobra.ExactArgs(2),
		Long:              "Removes a NIC from a VM.",
		Example:           "  clusterctl vm nic remove web1 52:54:00:8f:89:c1",
		ValidArgsFunction: c.app.devicesOf(cardAddresses),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			remove := &apipb.VmCardRemove{Card: args[1]}
			return c.app.change(ctx, cl, &apipb.VmChangeRequest{Name: args[0], Change: &apipb.VmChangeRequest_RemoveCard{RemoveCard: remove}},
				"The NIC was removed from %s.")
		}),
	}
}

func cardAddresses(m *apipb.VmShowResponse) []string {
	return each(m.Cards, (*apipb.VmCardInfo).GetMac)
}
