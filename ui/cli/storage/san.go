package storage

import (
	"context"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// SANCommand returns `clusterctl san`, which groups the commands for this node's iSCSI targets.
func SANCommand(a *kit.App) *cobra.Command {
	return kit.Noun("san", "List iSCSI targets and LUNs, and log in and out",
		"These commands work on the server on which they run, even if it does not belong to a cluster\nyet. Only paths needs a cluster, "+
			"and shows all its nodes.",
		"  clusterctl san discover 192.168.0.1:3260\n  clusterctl san list",
		&cmdSanDiscover{app: a}, &cmdSanLogin{app: a}, &cmdSanLogout{a}, &cmdSanList{a}, &cmdSanPaths{a})
}

// CHAPFlags are the names and secrets of a login (CHAP, RFC 1994).
type CHAPFlags struct{ user, passwordFile, peerUser, peerPasswordFile string }

// Add adds the flags to a command.
func (c *CHAPFlags) Add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.user, "chap-user", "", "user `name` of this node for the target (CHAP)")
	f.StringVar(&c.passwordFile, "chap-password-file", "", "`file` with this node's secret; - reads standard input")
	f.StringVar(&c.peerUser, "chap-peer-user", "", "user `name` of the target for this node (mutual CHAP)")
	f.StringVar(&c.peerPasswordFile, "chap-peer-password-file", "", "`file` with the target's secret")
	cmd.MarkFlagsRequiredTogether("chap-user", "chap-password-file")
	cmd.MarkFlagsRequiredTogether("chap-peer-user", "chap-peer-password-file")
}

// Read reads the secrets that the flags name, from files or from in. It returns nil if no CHAP user is given.
func (c *CHAPFlags) Read(in io.Reader) (*apipb.Chap, error) {
	if c.user == "" && c.peerUser == "" {
		return nil, nil
	}
	if c.user == "" {
		return nil, kit.UsageError("--chap-peer-user needs --chap-user: the target authenticates only to a node that authenticates itself")
	}
	password, err := kit.ReadSecret(c.passwordFile, in)
	if err != nil {
		return nil, err
	}
	peer, err := kit.ReadSecret(c.peerPasswordFile, in)
	if err != nil {
		return nil, err
	}
	return &apipb.Chap{User: c.user, Password: password, PeerUser: c.peerUser, PeerPassword: peer}, nil
}

type cmdSanDiscover struct {
	app  *kit.App
	chap CHAPFlags
}

func (c *cmdSanDiscover) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "discover PORTAL", Short: "List the targets and LUNs of a portal", Args: cobra.ExactArgs(1),
		Long:              "Asks an iSCSI portal for its targets and lists the LUNs that this node sees. Nothing is\nstored or changed.",
		Example:           "  clusterctl san discover 192.168.0.1:3260",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	c.chap.Add(cmd)
	return cmd
}

func (c *cmdSanDiscover) run(ctx context.Context, cl *client.Client, args []string) error {
	chap, err := c.chap.Read(c.app.In)
	if err != nil {
		return err
	}
	res, err := cl.Node.SanDiscover(ctx, connect.NewRequest(&apipb.SanDiscoverRequest{Portal: args[0], Chap: chap}))
	if err != nil {
		return err
	}
	return printTargets(c.app, res.Msg.Targets)
}

type cmdSanLogin struct {
	app    *kit.App
	target string
	chap   CHAPFlags
}

func (c *cmdSanLogin) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "login PORTAL", Short: "Log in to a portal's targets permanently", Args: cobra.ExactArgs(1),
		Long: `Logs in to all targets of an iSCSI portal, or to one of them, and stores the logins: they are
restored after a reboot. create does this on every node with --portal.`,
		Example: `  clusterctl san login 192.168.0.1:3260
  clusterctl san login 192.168.0.1:3260 --target iqn.2011-08.example:san --chap-user s1 --chap-password-file /root/chap`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.target, "target", "", "`iqn` of the one target to log in to (default: all of the portal)")
	kit.CompleteFlag(cmd, "target", cobra.NoFileCompletions)
	c.chap.Add(cmd)
	return cmd
}

func (c *cmdSanLogin) run(ctx context.Context, cl *client.Client, args []string) error {
	chap, err := c.chap.Read(c.app.In)
	if err != nil {
		return err
	}
	res, err := cl.Node.SanLogin(ctx, connect.NewRequest(&apipb.SanLoginRequest{Portal: args[0], Target: c.target, Chap: chap}))
	if err != nil {
		return err
	}
	return printTargets(c.app, res.Msg.Targets)
}

type cmdSanList struct{ app *kit.App }

func (c *cmdSanList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List this node's targets and their LUNs", Args: cobra.NoArgs,
		Long: "Lists the targets to which this node is logged in, with the LUNs that it sees, and then the\nLUNs of its kernel: " +
			"Fibre Channel, SAS arrays, multipath and NVMe over Fabrics. For a LUN that\nis not offered to the cluster, it says why.",
		Example: "  clusterctl san list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdSanList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Node.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{}))
	if err != nil {
		return err
	}
	return printTargets(c.app, res.Msg.Targets)
}

// printTargets prints targets and their LUNs.
func printTargets(a *kit.App, targets []*apipb.SanTarget) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.Map(targets, kit.MessageJSON))
	}
	g := kit.Grid{Head: table.Row{"LUN", "Size", "Product", "Serial", "Kept", "Holds"}}
	for _, t := range targets {
		for _, l := range t.Luns {
			g.Rows = append(g.Rows,
				kit.Row(l.Url, kit.FormatSize(l.Size), strings.TrimSpace(l.Vendor+" "+l.Product), l.Serial, kit.YesNo(t.Favourite), l.Holds))
		}
	}
	a.PrintGrid(g)
	for _, t := range targets {
		for _, why := range t.Withheld {
			a.Printf("\nnot offered: %s\n", kit.Sanitize(why))
		}
		switch {
		case t.Error != "":
			a.Printf("\n%s: cannot list its LUNs: %s\n", kit.Sanitize(t.Iqn), kit.Sanitize(t.Error))
		case len(t.Luns) == 0 && t.Iqn != "":
			a.Printf("\n%s has no LUN for this node\n", kit.Sanitize(t.Iqn))
		}
	}
	return nil
}
