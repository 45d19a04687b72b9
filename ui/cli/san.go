package cli

import (
	"context"
	"io"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounSan{a} }) }

// nounSan groups the commands for this node's iSCSI targets.
type nounSan struct{ app *app }

func (n nounSan) command() *cobra.Command {
	return noun("san", "List iSCSI targets and LUNs, and log in and out",
		"These commands work on the server on which they run, even if it does not belong to a cluster\nyet. Only paths needs a cluster, "+
			"and shows all its nodes.",
		"  clusterctl san discover 192.168.0.1:3260\n  clusterctl san list",
		&cmdSanDiscover{app: n.app}, &cmdSanLogin{app: n.app}, &cmdSanLogout{n.app}, &cmdSanList{n.app}, &cmdSanPaths{n.app})
}

// chapFlags are the names and secrets of a login (CHAP, RFC 1994).
type chapFlags struct{ user, passwordFile, peerUser, peerPasswordFile string }

func (c *chapFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.user, "chap-user", "", "user `name` of this node for the target (CHAP)")
	f.StringVar(&c.passwordFile, "chap-password-file", "", "`file` with this node's secret; - reads standard input")
	f.StringVar(&c.peerUser, "chap-peer-user", "", "user `name` of the target for this node (mutual CHAP)")
	f.StringVar(&c.peerPasswordFile, "chap-peer-password-file", "", "`file` with the target's secret")
	cmd.MarkFlagsRequiredTogether("chap-user", "chap-password-file")
	cmd.MarkFlagsRequiredTogether("chap-peer-user", "chap-peer-password-file")
}

func (c *chapFlags) read(in io.Reader) (*apipb.Chap, error) {
	if c.user == "" && c.peerUser == "" {
		return nil, nil
	}
	if c.user == "" {
		return nil, usage("--chap-peer-user needs --chap-user: the target authenticates only to a node that authenticates itself")
	}
	password, err := secretIn(c.passwordFile, in)
	if err != nil {
		return nil, err
	}
	peer, err := secretIn(c.peerPasswordFile, in)
	if err != nil {
		return nil, err
	}
	return &apipb.Chap{User: c.user, Password: password, PeerUser: c.peerUser, PeerPassword: peer}, nil
}

type cmdSanDiscover struct {
	app  *app
	chap chapFlags
}

func (c *cmdSanDiscover) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "discover PORTAL", Short: "List the targets and LUNs of a portal", Args: cobra.ExactArgs(1),
		Long:              "Asks an iSCSI portal for its targets and lists the LUNs that this node sees. Nothing is\nstored or changed.",
		Example:           "  clusterctl san discover 192.168.0.1:3260",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
	c.chap.add(cmd)
	return cmd
}

func (c *cmdSanDiscover) run(ctx context.Context, cl *client.Client, args []string) error {
	chap, err := c.chap.read(c.app.in)
	if err != nil {
		return err
	}
	res, err := cl.Node.SanDiscover(ctx, connect.NewRequest(&apipb.SanDiscoverRequest{Portal: args[0], Chap: chap}))
	if err != nil {
		return err
	}
	return c.app.targets(res.Msg.Targets)
}

type cmdSanLogin struct {
	app    *app
	target string
	chap   chapFlags
}

func (c *cmdSanLogin) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "login PORTAL", Short: "Log in to a portal's targets permanently", Args: cobra.ExactArgs(1),
		Long: `Logs in to all targets of an iSCSI portal, or to one of them, and stores the logins: they are
restored after a reboot. create does this on every node with --portal.`,
		Example: `  clusterctl san login 192.168.0.1:3260
  clusterctl san login 192.168.0.1:3260 --target iqn.2011-08.example:san --chap-user s1 --chap-password-file /root/chap`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.target, "target", "", "`iqn` of the one target to log in to (default: all of the portal)")
	complete(cmd, "target", cobra.NoFileCompletions)
	c.chap.add(cmd)
	return cmd
}

func (c *cmdSanLogin) run(ctx context.Context, cl *client.Client, args []string) error {
	chap, err := c.chap.read(c.app.in)
	if err != nil {
		return err
	}
	res, err := cl.Node.SanLogin(ctx, connect.NewRequest(&apipb.SanLoginRequest{Portal: args[0], Target: c.target, Chap: chap}))
	if err != nil {
		return err
	}
	return c.app.targets(res.Msg.Targets)
}

type cmdSanList struct{ app *app }

func (c *cmdSanList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List this node's targets and their LUNs", Args: cobra.NoArgs,
		Long: "Lists the targets to which this node is logged in, with the LUNs that it sees, and then the\nLUNs of its kernel: " +
			"Fibre Channel, SAS arrays, multipath and NVMe over Fabrics. For a LUN that\nis not offered to the cluster, it says why.",
		Example: "  clusterctl san list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdSanList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Node.SanList(ctx, connect.NewRequest(&apipb.SanListRequest{}))
	if err != nil {
		return err
	}
	return c.app.targets(res.Msg.Targets)
}

// targets prints targets and their LUNs.
func (a *app) targets(targets []*apipb.SanTarget) error {
	if a.asJSON() {
		return a.printJSON(each(targets, message))
	}
	g := grid{head: table.Row{"LUN", "Size", "Product", "Serial", "Kept", "Holds"}}
	for _, t := range targets {
		for _, l := range t.Luns {
			g.rows = append(g.rows, row(l.Url, formatSize(l.Size), strings.TrimSpace(l.Vendor+" "+l.Product), l.Serial, yesNo(t.Favourite), l.Holds))
		}
	}
	a.grid(g)
	for _, t := range targets {
		for _, why := range t.Withheld {
			a.printf("\nnot offered: %s\n", clean(why))
		}
		switch {
		case t.Error != "":
			a.printf("\n%s: cannot list its LUNs: %s\n", clean(t.Iqn), clean(t.Error))
		case len(t.Luns) == 0 && t.Iqn != "":
			a.printf("\n%s has no LUN for this node\n", clean(t.Iqn))
		}
	}
	return nil
}
