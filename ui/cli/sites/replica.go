package sites

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

// ReplicaCommand returns `clusterctl replica`, which groups the commands for replicas at a second site.
func ReplicaCommand(a *kit.App) *cobra.Command {
	return kit.Noun("replica", "Replicate VMs to a cluster at another site",
		`Sends a VM's changes to another cluster every few minutes, so that the VM can run there if this
site is lost. The two clusters must become peers first: see `+"`clusterctl replica peer`"+`.

A VM never fails over to the other site automatically. Start the failover in the cluster that
should run the VM.`,
		`  clusterctl replica enable vWS08-SQL01 --to site-b --every 5m --keep 24h
  clusterctl replica list
  clusterctl replica failover vWS08-SQL01`,
		&cmdReplicaList{a}, &cmdReplicaEnable{app: a}, &cmdReplicaDisable{app: a}, &cmdReplicaSync{a}, &cmdReplicaPoints{a},
		&cmdReplicaFailover{app: a}, &cmdReplicaTest{app: a}, nounPeer{a})
}

// completeReplicas completes the names of replicated VMs, or of peers if peers is true.
func completeReplicas(a *kit.App, peers bool) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) ([]string, error) {
		res, err := c.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
		switch {
		case err != nil:
			return nil, err
		case peers:
			return kit.Map(res.Msg.Peers, (*apipb.PeerInfo).GetName), nil
		}
		return kit.Map(res.Msg.Replicas, (*apipb.ReplicaInfo).GetMachine), nil
	})
}

func printReplicas(a *kit.App, all ...*apipb.ReplicaInfo) {
	g := kit.Grid{Head: table.Row{"Machine", "Role", "Peer", "State", "Lag", "Every", "Keep", "Last size", "Detail"}}
	for _, r := range all {
		size := ""
		if r.Point != "" {
			size = kit.FormatSize(r.PointBytes)
		}
		g.Rows = append(g.Rows,
			kit.Row(r.Machine, r.Role, r.Peer, r.State, kit.FormatDuration(kit.Millis(r.LagMs).Round(time.Second)), kit.FormatMillis(r.EveryMs),
				kit.FormatMillis(r.KeepMs), size, r.Detail))
	}
	a.PrintGrid(g)
}

// printReplica prints the response of a command about one replicated VM.
func printReplica(a *kit.App, res *connect.Response[apipb.ReplicaInfo], err error) error {
	switch {
	case err != nil:
		return err
	case a.WantsJSON():
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	printReplicas(a, res.Msg)
	return nil
}

type cmdReplicaList struct{ app *kit.App }

func (c *cmdReplicaList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the replicated VMs", Args: cobra.NoArgs,
		Long: `Lists the VMs that this cluster sends (primary) or receives (standby). The lag is the age of the
newest restore point at the standby: a forced failover would lose that much data.`,
		Example: "  clusterctl replica list",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.Map(res.Msg.Replicas, kit.MessageJSON))
			}
			printReplicas(c.app, res.Msg.Replicas...)
			return nil
		}),
	}
}

type cmdReplicaEnable struct {
	app         *kit.App
	req         apipb.ReplicaEnableRequest
	every, keep time.Duration
}

func (c *cmdReplicaEnable) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "enable MACHINE", Short: "Replicate a VM, or change its replication settings", Args: cobra.ExactArgs(1),
		Long: `Starts replicating a VM: first all its data, then only the changes. For a VM that is already
replicated, changes the interval and retention.

Within the time of --keep, the other cluster keeps the newest 12 restore points and one per hour.`,
		Example:           "  clusterctl replica enable vWS08-SQL01 --to site-b --every 5m --keep 24h",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("every") && c.every <= 0 {
				return kit.UsageError("--every must be a time, as in 5m")
			}
			c.req.EveryMs = c.every.Milliseconds()
			if cmd.Flags().Changed("keep") {
				c.req.KeepMs = new(c.keep.Milliseconds())
			}
			return nil
		},
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Machine = args[0]
			res, err := cl.Cluster.ReplicaEnable(ctx, connect.NewRequest(&c.req))
			return printReplica(c.app, res, err)
		}),
	}
	cmd.Flags().StringVar(&c.req.Peer, "to", "", "`name` of the other cluster (default: the only peer)")
	cmd.Flags().DurationVar(&c.every, "every", 0, "`time` between two restore points, from 5s to 24h (default 5m)")
	cmd.Flags().DurationVar(&c.keep, "keep", 0, "`time` for which restore points are kept, up to 7d (default 24h)")
	kit.CompleteFlag(cmd, "to", completeReplicas(c.app, true))
	return cmd
}

type cmdReplicaDisable struct {
	app *kit.App
	req apipb.ReplicaRequest
}

func (c *cmdReplicaDisable) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disable MACHINE", Short: "Stop replicating a VM", Args: cobra.ExactArgs(1),
		Long: `Stops the replication of a VM in this cluster and deletes this cluster's restore points of the VM.
Run it first in the cluster that runs the VM, then in the other one.

A copy of the VM that this cluster had before a failover can be started again afterwards.`,
		Example:           "  clusterctl replica disable vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, false)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Machine = args[0]
			res, err := cl.Cluster.ReplicaDisable(ctx, connect.NewRequest(&c.req))
			switch {
			case err != nil:
				return err
			case c.app.WantsJSON():
				return c.app.PrintJSON(map[string]string{"disabled": res.Msg.Machine})
			case res.Msg.Role == "primary":
				c.app.Printf("%s is no longer replicated. %s keeps its restore points until you run `clusterctl replica disable %s` there.\n",
					kit.Sanitize(res.Msg.Machine), kit.Sanitize(res.Msg.Peer), shell.Quote(kit.Sanitize(res.Msg.Machine)))
			default:
				c.app.Printf("The replica of %s is deleted.\n", kit.Sanitize(res.Msg.Machine))
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&c.req.Force, "force", false, "delete the replica although the other cluster has not ended the replication")
	return cmd
}

type cmdReplicaSync struct{ app *kit.App }

func (c *cmdReplicaSync) Command() *cobra.Command {
	return &cobra.Command{
		Use: "sync MACHINE", Short: "Replicate a VM's changes now", Args: cobra.ExactArgs(1),
		Long:              "Sends a restore point of a replicated VM now, and waits until the other cluster has stored it.",
		Example:           "  clusterctl replica sync vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, false)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.ReplicaSync(ctx, connect.NewRequest(&apipb.ReplicaRequest{Machine: args[0]}))
			return printReplica(c.app, res, err)
		}),
	}
}

type cmdReplicaPoints struct{ app *kit.App }

func (c *cmdReplicaPoints) Command() *cobra.Command {
	return &cobra.Command{
		Use: "points MACHINE", Short: "List this cluster's restore points of a replica", Args: cobra.ExactArgs(1),
		Long: `Lists the restore points that this cluster has received for a VM, oldest first. The VM can fail
over to any of them.`,
		Example:           "  clusterctl replica points vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(completeReplicas(c.app, false)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.ReplicaPoints(ctx, connect.NewRequest(&apipb.ReplicaRequest{Machine: args[0]}))
			if err != nil {
				return err
			}
			if c.app.WantsJSON() {
				return c.app.PrintJSON(kit.Map(res.Msg.Points, kit.MessageJSON))
			}
			g := kit.Grid{Head: table.Row{"Point", "Time", "Consistency", "Size"}}
			for _, p := range res.Msg.Points {
				g.Rows = append(g.Rows,
					kit.Row(p.Id, time.UnixMilli(p.AtMs).In(c.app.Zone).Format(time.DateTime), p.Consistency, kit.FormatSize(p.Stored)))
			}
			c.app.PrintGrid(g)
			return nil
		}),
	}
}
