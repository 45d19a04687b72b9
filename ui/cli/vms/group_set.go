package vms

import (
	"context"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdGroupSet struct {
	app                           *kit.App
	priority, failback            string
	preferred, possible, failover string
	after                         string
	period, afterDelay            time.Duration
	watch                         watchFlags
}

func (c *cmdGroupSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set GROUP", Short: "Set a group's policy", Args: cobra.ExactArgs(1),
		Long: `Changes the settings that you name and keeps the others.

--priority: if several VMs must start, those with a higher priority start first and get free
memory first. With no-auto-start, a VM fails over to another node but is not started there.

--preferred: the group runs on the first of these nodes that is up and has enough capacity,
otherwise on any other node. --possible: the group never runs on any other node.

--failovers: how many times the group may fail over within --failover-period because of its own
failures (three failed starts in a row). After that it stays on its node and the cluster retries
there. Node failures do not count. The default is the number of nodes minus one, within six hours.

--failback: after a failover, the group is live-migrated back to its first preferred node that is
up, or without preferred nodes to its former node: never, at-once (after that node has been up for
a minute), or only between two hours of the day (UTC). Groups that an administrator has moved
since then do not fail back.

--after: the group starts when these VMs have been running for --after-delay. It does not wait for
VMs that are off, or that fail to start and cannot fail over. If one of them stops later, the
group keeps running.

` + watchHelp,
		Example: `  clusterctl group set vWS08-SQL01 --priority high --preferred s1,s2 --failback 22-6
  clusterctl group set web1 --possible s1,s2 --failovers 3 --failover-period 1h
  clusterctl group set web1 --possible any --failovers default
  clusterctl group set web1 --after vWS08-SQL01 --after-delay 30s
  clusterctl group set web1 --watch agent,disk --watch-service nginx --watch-action reset`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.GroupNames)),
	}
	f := cmd.Flags()
	f.StringVar(&c.priority, "priority", "", "`high`, medium, low or no-auto-start")
	f.StringVar(&c.preferred, "preferred", "", "`nodes`, the most preferred first, or none")
	f.StringVar(&c.possible, "possible", "", "`nodes` that may run the group, or any")
	f.StringVar(&c.failover, "failovers", "", "`number` of failovers allowed in the period, unlimited, or default")
	f.DurationVar(&c.period, "failover-period", 0, "`time` in which failovers are counted")
	f.StringVar(&c.failback, "failback", "", "`never`, at-once, or two hours of the day, UTC, as in 22-6")
	f.StringVar(&c.after, "after", "", "`VMs` that must start before the group, or none")
	f.DurationVar(&c.afterDelay, "after-delay", 0, "`time` that these VMs must have been running before the group starts")
	c.watch.add(cmd)
	words := func(of ...string) cobra.CompletionFunc {
		return cobra.FixedCompletions(of, cobra.ShellCompDirectiveNoFileComp)
	}
	kit.CompleteFlag(cmd, "priority", words("high", "medium", "low", "no-auto-start"))
	kit.CompleteFlag(cmd, "preferred", c.app.CompleteFromStatus(kit.NodeNames))
	kit.CompleteFlag(cmd, "possible", c.app.CompleteFromStatus(kit.NodeNames))
	kit.CompleteFlag(cmd, "failovers", words("default", "unlimited"))
	kit.CompleteFlag(cmd, "failover-period", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "failback", words("never", "at-once", "22-6"))
	kit.CompleteFlag(cmd, "after", c.app.CompleteFromStatus(kit.GroupNames))
	kit.CompleteFlag(cmd, "after-delay", cobra.NoFileCompletions)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		req, err := c.request(cmd, args[0])
		if err != nil {
			return err
		}
		res, err := cl.Cluster.GroupSet(ctx, connect.NewRequest(req))
		if err != nil {
			return err
		}
		return printGroup(c.app, res.Msg.Group)
	})
	return cmd
}

// request makes the request from the flags.
func (c *cmdGroupSet) request(cmd *cobra.Command, name string) (*apipb.GroupSetRequest, error) {
	set := cmd.Flags().Changed
	r := &apipb.GroupSetRequest{Name: name}
	any := false
	for _, f := range append([]string{
		"priority", "preferred", "possible", "failovers", "failover-period", "failback", "after", "after-delay",
	}, watchNames...) {
		any = any || set(f)
	}
	if !any {
		return nil, kit.UsageError("name a setting: --priority, --preferred, --possible, --failovers, --failover-period, --failback, --after, " +
			"--after-delay, --watch or --watch-service")
	}
	c.watch.request(cmd, r)
	if set("priority") {
		r.Priority = new(c.priority)
	}
	if set("failback") {
		r.Failback = new(c.failback)
	}
	if set("preferred") {
		r.Preferred = &apipb.NodeNames{Names: splitNames(c.preferred, "none")}
	}
	if set("possible") {
		r.Possible = &apipb.NodeNames{Names: splitNames(c.possible, "any")}
	}
	if set("after") {
		r.After = &apipb.GroupNames{Names: splitNames(c.after, "none")}
	}
	if set("after-delay") {
		r.AfterDelayMs = new(c.afterDelay.Milliseconds())
	}
	switch {
	case c.failover == "default" && set("failover-period"):
		return nil, kit.UsageError("--failovers default also resets the period: leave out --failover-period")
	case c.failover == "default":
		r.FailoversDefault = true
	case c.failover == "unlimited":
		r.MaxFailovers = proto.Uint32(0)
	case set("failovers"):
		n, err := strconv.ParseUint(c.failover, 10, 32)
		if err != nil || n == 0 {
			return nil, kit.UsageError("--failovers %q: use a number of at least 1, unlimited or default", c.failover)
		}
		r.MaxFailovers = new(uint32(n))
	}
	if set("failover-period") {
		if c.period < time.Second {
			return nil, kit.UsageError("--failover-period %v is too short: use at least 1s", c.period)
		}
		r.FailoverPeriodMs = new(c.period.Milliseconds())
	}
	return r, nil
}

// splitNames splits a comma-separated list of names, dropping the word nobody, which stands for an empty
// list.
func splitNames(text, nobody string) (out []string) {
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" && part != nobody {
			out = append(out, part)
		}
	}
	return out
}
