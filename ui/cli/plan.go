package cli

import (
	"cmp"
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return &cmdPlan{app: a} }) }

type cmdPlan struct {
	app            *app
	kill           []string
	shutdown, stop bool
	networks       []string
	allNetworks    bool
	length         time.Duration
}

func (c *cmdPlan) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "plan {--kill NODE | --network NAME | --all-networks | --shutdown}", Args: cobra.NoArgs,
		Short: "Show what would happen if nodes or networks failed, without changing anything",
		Long: `Shows what would happen to everything on the named nodes if they failed now, in the order in which
it would happen. The code that handles real failures runs on a copy of the cluster's database.
Nothing is changed. If you name several nodes, they fail at the same time.

The exit status is 4 if something that should run could not run anywhere, or if the cluster
would lose quorum.

With --network or --all-networks, shows what an outage of five minutes, or of the time in --for,
would do to each VM and service. The exit status is then 4 only if a VM would lose its memory.

With --shutdown, shows the order of cluster shutdown, and estimates how long it takes.`,
		Example: "  clusterctl plan --kill s2\n  clusterctl plan --kill s2 --kill s3\n  clusterctl plan --all-networks\n" +
			"  clusterctl plan --network 'Cluster Network 1' --for 2m\n  clusterctl plan --shutdown",
		RunE: c.app.once(c.run),
	}
	cmd.Flags().StringArrayVar(&c.kill, "kill", nil, "`node` that fails; can be repeated")
	cmd.Flags().BoolVar(&c.shutdown, "shutdown", false, "plan a shutdown of the whole cluster")
	cmd.Flags().BoolVar(&c.stop, "stop", false, "with --shutdown: shut the guests down instead of saving them")
	cmd.Flags().StringArrayVar(&c.networks, "network", nil, "`network` that fails, by name or subnet; can be repeated")
	cmd.Flags().BoolVar(&c.allNetworks, "all-networks", false, "all networks fail, also those of the storage")
	cmd.Flags().DurationVar(&c.length, "for", 5*time.Minute, "`time` for which the networks fail")
	cmd.MarkFlagsOneRequired("kill", "shutdown", "network", "all-networks")
	cmd.MarkFlagsMutuallyExclusive("kill", "shutdown", "network", "all-networks")
	cmd.MarkFlagsMutuallyExclusive("kill", "stop", "network", "all-networks")
	cmd.MarkFlagsMutuallyExclusive("kill", "shutdown", "for")
	complete(cmd, "network", c.app.names(networkNames))
	complete(cmd, "for", cobra.NoFileCompletions)
	complete(cmd, "kill", c.app.names(nodeNames))
	return cmd
}

func (c *cmdPlan) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.shutdown {
		return c.app.planShutdown(ctx, cl, c.stop)
	}
	if c.allNetworks || len(c.networks) > 0 {
		return c.planOutage(ctx, cl)
	}
	return c.app.plan(ctx, cl, c.kill)
}

// plan prints what the failure of nodes would cause.
func (a *app) plan(ctx context.Context, cl *client.Client, lost []string) error {
	res, err := cl.Cluster.Plan(ctx, connect.NewRequest(&apipb.PlanRequest{Lost: lost}))
	if err != nil {
		return err
	}
	p := res.Msg
	if a.asJSON() {
		if err := a.printJSON(joined{map[string]any{"lost": lost}, message(p)}); err != nil {
			return err
		}
	} else {
		a.planTable(p, lost)
		if p.FailoverWait != "" {
			a.printf("\nNote: %s.\n", clean(p.FailoverWait))
		}
	}
	var nowhere []string
	for _, i := range p.Items {
		if i.To == "" && !i.Off {
			nowhere = append(nowhere, i.Name)
		}
	}
	switch {
	case p.Quorum != "":
		return &statusError{client.ExitRefused, "the quorum would be " + p.Quorum}
	case len(nowhere) > 0:
		return &statusError{client.ExitRefused, "no node could run " + list(nowhere)}
	}
	return nil
}

func (a *app) planTable(p *apipb.PlanResponse, lost []string) {
	if len(p.Items) == 0 {
		a.printf("Nothing would change: nothing is on %s.\n", clean(list(lost)))
		return
	}
	a.printf("If %s failed now:\n\n", clean(strings.Join(lost, " and ")))
	g := grid{head: table.Row{"What", "Kind", "From", "To", "Why"}}
	for _, i := range p.Items {
		to := cmp.Or(i.To, "nowhere")
		if i.Off && i.To != "" {
			to += " (off)"
		}
		g.rows = append(g.rows, row(i.Name, i.Kind, i.From, to, i.Why))
	}
	a.grid(g)
}
