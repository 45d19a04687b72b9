package sites

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
	"quorate/ui/cli/storage"
)

// nounPeer groups the commands for the clusters at other sites.
type nounPeer struct{ app *kit.App }

func (n nounPeer) Command() *cobra.Command {
	return kit.Noun("peer", "Enrol and list the clusters at other sites",
		`Two clusters become peers through an enrolment line, which root prints in one cluster and enters
in the other. Each can then replicate VMs to the other, and take over the VMs that it receives.`,
		`  clusterctl replica peer enroll
  clusterctl replica peer add "$LINE"`,
		&cmdPeerList{n.app}, &cmdPeerEnroll{app: n.app}, &cmdPeerAdd{app: n.app}, &cmdPeerSet{app: n.app}, &cmdPeerConfirm{n.app},
		&cmdPeerRemove{n.app})
}

func printPeers(a *kit.App, all ...*apipb.PeerInfo) {
	g := kit.Grid{Head: table.Row{"Name", "Addresses", "Volume", "Bandwidth", "Sent", "Received", "State"}}
	for _, p := range all {
		state, limit := "reachable", "no limit"
		if p.Silent != "" {
			state = p.Silent
		}
		if p.Bandwidth > 0 {
			limit = kit.FormatSize(int64(p.Bandwidth)) + "/s"
		}
		g.Rows = append(g.Rows, kit.Row(p.Name, kit.CommaList(p.Addresses), p.Volume, limit, p.Sent, p.Received, state))
	}
	a.PrintGrid(g)
}

// printPeer prints the response of a command about one peer.
func printPeer(a *kit.App, res *connect.Response[apipb.PeerInfo], err error) error {
	switch {
	case err != nil:
		return err
	case a.WantsJSON():
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	printPeers(a, res.Msg)
	return nil
}

// addOwnSideFlags adds the flags that describe this cluster to a new peer.
func addOwnSideFlags(a *kit.App, cmd *cobra.Command, addresses *[]string, volume *string) {
	cmd.Flags().StringSliceVar(addresses, "address", nil,
		"`addresses` under which the other cluster reaches this one (default: those of its nodes)")
	cmd.Flags().StringVar(volume, "volume", "", "`volume` for the replicas that this cluster receives (default: the only one)")
	kit.CompleteFlag(cmd, "address", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "volume", a.CompleteFromStatus(kit.VolumeNames))
}

type cmdPeerList struct{ app *kit.App }

func (c *cmdPeerList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the peers", Args: cobra.NoArgs,
		Long:    "Lists the peers, with the number of VMs that this cluster sends to and receives from each.",
		Example: "  clusterctl replica peer list",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.Map(res.Msg.Peers, kit.MessageJSON))
			}
			printPeers(c.app, res.Msg.Peers...)
			return nil
		}),
	}
}

type cmdPeerEnroll struct {
	app *kit.App
	req apipb.PeerEnrollRequest
}

func (c *cmdPeerEnroll) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "enroll", Short: "Print the line with which another cluster becomes a peer", Args: cobra.NoArgs,
		Long: `Prints an enrolment line for ` + "`clusterctl replica peer add`" + ` in the other cluster. It has a secret, and
works once, within an hour. A new line replaces the one before.`,
		Example: "  clusterctl replica peer enroll\n  clusterctl replica peer enroll --volume Volume2 --address site-b.example.com:17400",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.PeerEnroll(ctx, connect.NewRequest(&c.req))
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.MessageJSON(res.Msg))
			}
			c.app.Printf("%s\n", kit.Sanitize(res.Msg.Line))
			return nil
		}),
	}
	addOwnSideFlags(c.app, cmd, &c.req.Addresses, &c.req.Volume)
	return cmd
}

type cmdPeerAdd struct {
	app *kit.App
	req apipb.PeerAddRequest
}

func (c *cmdPeerAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add LINE", Short: "Add a peer by its enrolment line", Args: cobra.MinimumNArgs(1),
		Long: `Makes this cluster and the cluster that printed the line peers of each other. If they are already
peers, their keys and addresses are updated, and replication continues.`,
		Example:           `  clusterctl replica peer add "$LINE"`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Line = strings.Join(args, "") // e-mail may have wrapped the line
			res, err := cl.Cluster.PeerAdd(ctx, connect.NewRequest(&c.req))
			return printPeer(c.app, res, err)
		}),
	}
	addOwnSideFlags(c.app, cmd, &c.req.Addresses, &c.req.Volume)
	return cmd
}

type cmdPeerSet struct {
	app       *kit.App
	req       apipb.PeerSetRequest
	move      apipb.PeerMoveRequest
	bandwidth kit.SizeValue
}

func (c *cmdPeerSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the addresses, the bandwidth or the volume of a peer", Args: cobra.ExactArgs(1),
		Long: `Changes the addresses of a peer, or the bandwidth that each node may use to send to it.

With --volume, the peer's replicas move to that volume with their restore points, while replication
continues. That is a task: interrupting this command does not stop it.`,
		Example: "  clusterctl replica peer set site-b --bandwidth 50Mbit/s\n  clusterctl replica peer set site-b --address " +
			"198.51.100.11,198.51.100.12",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, true)),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("bandwidth") {
				c.req.Bandwidth = new(uint64(c.bandwidth))
			} else if len(c.req.Addresses) == 0 && c.move.To == "" {
				return kit.UsageError("no setting was given: use --address, --bandwidth or --volume")
			}
			if c.move.To != "" && (c.req.Bandwidth != nil || len(c.req.Addresses) > 0) {
				return kit.UsageError("use --volume in a command of its own")
			} else if c.move.WithoutPoints && c.move.To == "" {
				return kit.UsageError("--without-restore-points needs --volume")
			}
			return nil
		},
		RunE: c.run,
	}
	cmd.Flags().StringVar(&c.move.To, "volume", "", "the `volume` for the peer's replicas")
	cmd.Flags().BoolVar(&c.move.WithoutPoints, "without-restore-points", false, "copy nothing, as after the loss of the previous volume")
	kit.CompleteFlag(cmd, "volume", c.app.CompleteFromStatus(kit.VolumeNames))
	cmd.Flags().StringSliceVar(&c.req.Addresses, "address", nil, "`addresses` of its nodes, separated by commas")
	cmd.Flags().Var(kit.RateValue{SizeValue: &c.bandwidth}, "bandwidth", "limit for each node in `bytes` per second, as in 10MiB; 0: none")
	kit.CompleteFlag(cmd, "address", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdPeerSet) run(cmd *cobra.Command, args []string) error {
	c.req.Name, c.move.Name = args[0], args[0]
	if c.move.To != "" {
		return c.app.LongRunning(func(ctx context.Context, cl *client.Client, _ []string) error {
			return movePeer(ctx, c.app, cl, &c.move)
		})(cmd, args)
	}
	return c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
		res, err := cl.Cluster.PeerSet(ctx, connect.NewRequest(&c.req))
		return printPeer(c.app, res, err)
	})(cmd, args)
}

type cmdPeerConfirm struct{ app *kit.App }

func (c *cmdPeerConfirm) Command() *cobra.Command {
	return &cobra.Command{
		Use: "confirm NAME", Short: "Let VMs start although a peer is unreachable", Args: cobra.ExactArgs(1),
		Long: `After this cluster was down, a replicated VM starts only when the peer has confirmed that it has
not taken the VM over. If the peer cannot be reached, and you know that nobody has failed VMs over
to it, this command lets them start.`,
		Example:           "  clusterctl replica peer confirm site-b",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, true)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.PeerConfirm(ctx, connect.NewRequest(&apipb.PeerRequest{Name: args[0]}))
			return printPeer(c.app, res, err)
		}),
	}
}

type cmdPeerRemove struct{ app *kit.App }

func (c *cmdPeerRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a peer and stop trusting it", Args: cobra.ExactArgs(1),
		Long:              "Removes a peer with which no VM is replicated. Run this command in both clusters.",
		Example:           "  clusterctl replica peer remove site-b",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, true)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.PeerRemove(ctx, connect.NewRequest(&apipb.PeerRequest{Name: args[0]}))
			switch {
			case err != nil:
				return err
			case c.app.WantsJSON():
				return c.app.PrintJSON(map[string]string{"removed": res.Msg.Name})
			}
			c.app.Printf("%s is no longer a peer.\n", kit.Sanitize(res.Msg.Name))
			return nil
		}),
	}
}

// movePeer gives a peer another volume.
func movePeer(ctx context.Context, a *kit.App, cl *client.Client, r *apipb.PeerMoveRequest) error {
	stream, err := cl.Removals.PeerMove(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	last, err := storage.FollowDrain(a, stream)
	if err == nil && !a.WantsJSON() {
		a.Printf("The replicas from %s are now on %s.\n", kit.Sanitize(r.Name), kit.Sanitize(last.To))
	}
	return err
}
