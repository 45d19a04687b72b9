package cli

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

func init() { commands = append(commands, func(a *app) maker { return nounReplica{a} }) }

// nounReplica groups the commands for replicas at a second site.
type nounReplica struct{ app *app }

func (n nounReplica) command() *cobra.Command {
	return noun("replica", "Replicate VMs to a cluster at another site",
		`Sends a VM's changes to another cluster every few minutes, so that the VM can run there if this
site is lost. The two clusters must become peers first: see `+"`clusterctl replica peer`"+`.

A VM never fails over to the other site automatically. Start the failover in the cluster that
should run the VM.`,
		`  clusterctl replica enable vWS08-SQL01 --to site-b --every 5m --keep 24h
  clusterctl replica list
  clusterctl replica failover vWS08-SQL01`,
		&cmdReplicaList{n.app}, &cmdReplicaEnable{app: n.app}, &cmdReplicaDisable{app: n.app}, &cmdReplicaSync{n.app}, &cmdReplicaPoints{n.app},
		&cmdReplicaFailover{app: n.app}, &cmdReplicaTest{app: n.app}, nounPeer(n))
}

// replicaNames completes the names of replicated VMs, or of peers if peers is true.
func (a *app) replicaNames(peers bool) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.completeFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) ([]string, error) {
		res, err := c.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
		switch {
		case err != nil:
			return nil, err
		case peers:
			return each(res.Msg.Peers, (*apipb.PeerInfo).GetName), nil
		}
		return each(res.Msg.Replicas, (*apipb.ReplicaInfo).GetMachine), nil
	})
}

func (a *app) replicas(all ...*apipb.ReplicaInfo) {
	g := grid{head: table.Row{"Machine", "Role", "Peer", "State", "Lag", "Every", "Keep", "Last size", "Detail"}}
	for _, r := range all {
		size := ""
		if r.Point != "" {
			size = formatSize(r.PointBytes)
		}
		g.rows = append(g.rows,
			row(r.Machine, r.Role, r.Peer, r.State, span(millis(r.LagMs).Round(time.Second)), msSpan(r.EveryMs), msSpan(r.KeepMs), size, r.Detail))
	}
	a.grid(g)
}

// printReplica prints the response of a command about one replicated VM.
func (a *app) printReplica(res *connect.Response[apipb.ReplicaInfo], err error) error {
	switch {
	case err != nil:
		return err
	case a.asJSON():
		return a.printJSON(message(res.Msg))
	}
	a.replicas(res.Msg)
	return nil
}

type cmdReplicaList struct{ app *app }

func (c *cmdReplicaList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the replicated VMs", Args: cobra.NoArgs,
		Long: `Lists the VMs that this cluster sends (primary) or receives (standby). The lag is the age of the
newest restore point at the standby: a forced failover would lose that much data.`,
		Example: "  clusterctl replica list",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.ReplicaList(ctx, connect.NewRequest(&apipb.ReplicaListRequest{}))
			if err != nil {
				return err
			}
			if c.app.asJSON() {
				return c.app.printJSON(each(res.Msg.Replicas, message))
			}
			c.app.replicas(res.Msg.Replicas...)
			return nil
		}),
	}
}

type cmdReplicaEnable struct {
	app         *app
	req         apipb.ReplicaEnableRequest
	every, keep time.Duration
}

func (c *cmdReplicaEnable) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "enable MACHINE", Short: "Replicate a VM, or change its replication settings", Args: cobra.ExactArgs(1),
		Long: `Starts replicating a VM: first all its data, then only the changes. For a VM that is already
replicated, changes the interval and retention.

Within the time of --keep, the other cluster keeps the newest 12 restore points and one per hour.`,
		Example:           "  clusterctl replica enable vWS08-SQL01 --to site-b --every 5m --keep 24h",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("every") && c.every <= 0 {
				return usage("--every must be a time, as in 5m")
			}
			c.req.EveryMs = c.every.Milliseconds()
			if cmd.Flags().Changed("keep") {
				c.req.KeepMs = new(c.keep.Milliseconds())
			}
			return nil
		},
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Machine = args[0]
			return c.app.printReplica(cl.Cluster.ReplicaEnable(ctx, connect.NewRequest(&c.req)))
		}),
	}
	cmd.Flags().StringVar(&c.req.Peer, "to", "", "`name` of the other cluster (default: the only peer)")
	cmd.Flags().DurationVar(&c.every, "every", 0, "`time` between two restore points, from 5s to 24h (default 5m)")
	cmd.Flags().DurationVar(&c.keep, "keep", 0, "`time` for which restore points are kept, up to 7d (default 24h)")
	complete(cmd, "to", c.app.replicaNames(true))
	return cmd
}

type cmdReplicaDisable struct {
	app *app
	req apipb.ReplicaRequest
}

func (c *cmdReplicaDisable) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disable MACHINE", Short: "Stop replicating a VM", Args: cobra.ExactArgs(1),
		Long: `Stops the replication of a VM in this cluster and deletes this cluster's restore points of the VM.
Run it first in the cluster that runs the VM, then in the other one.

A copy of the VM that this cluster had before a failover can be started again afterwards.`,
		Example:           "  clusterctl replica disable vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.replicaNames(false)),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			c.req.Machine = args[0]
			res, err := cl.Cluster.ReplicaDisable(ctx, connect.NewRequest(&c.req))
			switch {
			case err != nil:
				return err
			case c.app.asJSON():
				return c.app.printJSON(map[string]string{"disabled": res.Msg.Machine})
			case res.Msg.Role == "primary":
				c.app.printf("%s is no longer replicated. %s keeps its restore points until you run `clusterctl replica disable %s` there.\n",
					clean(res.Msg.Machine), clean(res.Msg.Peer), shell.Quote(clean(res.Msg.Machine)))
			default:
				c.app.printf("The replica of %s is deleted.\n", clean(res.Msg.Machine))
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&c.req.Force, "force", false, "delete the replica although the other cluster has not ended the replication")
	return cmd
}

type cmdReplicaSync struct{ app *app }

func (c *cmdReplicaSync) command() *cobra.Command {
	return &cobra.Command{
		Use: "sync MACHINE", Short: "Replicate a VM's changes now", Args: cobra.ExactArgs(1),
		Long:              "Sends a restore point of a replicated VM now, and waits until the other cluster has stored it.",
		Example:           "  clusterctl replica sync vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.replicaNames(false)),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			return c.app.printReplica(cl.Cluster.ReplicaSync(ctx, connect.NewRequest(&apipb.ReplicaRequest{Machine: args[0]})))
		}),
	}
}

type cmdReplicaPoints struct{ app *app }

func (c *cmdReplicaPoints) command() *cobra.Command {
	return &cobra.Command{
		Use: "points MACHINE", Short: "List this cluster's restore points of a replica", Args: cobra.ExactArgs(1),
		Long: `Lists the restore points that this cluster has received for a VM, oldest first. The VM can fail
over to any of them.`,
		Example:           "  clusterctl replica points vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.replicaNames(false)),
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Cluster.ReplicaPoints(ctx, connect.NewRequest(&apipb.ReplicaRequest{Machine: args[0]}))
			if err != nil {
				return err
			}
			if c.app.asJSON() {
				return c.app.printJSON(each(res.Msg.Points, message))
			}
			g := grid{head: table.Row{"Point", "Time", "Consistency", "Size"}}
			for _, p := range res.Msg.Points {
				g.rows = append(g.rows, row(p.Id, time.UnixMilli(p.AtMs).In(c.app.zone).Format(time.DateTime), p.Consistency, formatSize(p.Stored)))
			}
			c.app.grid(g)
			return nil
		}),
	}
}
