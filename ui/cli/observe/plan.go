package observe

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
	"quorate/ui/cli/kit"
)

// PlanCommand returns `clusterctl plan`.
func PlanCommand(a *kit.App) *cobra.Command { return (&cmdPlan{app: a}).Command() }

type cmdPlan struct {
	app            *kit.App
	kill           []string
	shutdown, stop bool
	networks       []string
	allNetworks    bool
	length         time.Duration
}

func (c *cmdPlan) Command() *cobra.Command {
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
		RunE: c.app.SingleRequest(c.run),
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
	kit.CompleteFlag(cmd, "network", c.app.CompleteFromStatus(kit.NetworkNames))
	kit.CompleteFlag(cmd, "for", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "kill", c.app.CompleteFromStatus(kit.NodeNames))
	return cmd
}

func (c *cmdPlan) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.shutdown {
		return printShutdownPlan(ctx, c.app, cl, c.stop)
	}
	if c.allNetworks || len(c.networks) > 0 {
		return c.planOutage(ctx, cl)
	}
	return printPlan(ctx, c.app, cl, c.kill)
}

// printPlan prints what the failure of nodes would cause.
func printPlan(ctx context.Context, a *kit.App, cl *client.Client, lost []string) error {
	res, err := cl.Cluster.Plan(ctx, connect.NewRequest(&apipb.PlanRequest{Lost: lost}))
	if err != nil {
		return err
	}
	p := res.Msg
	if a.WantsJSON() {
		if err := a.PrintJSON(kit.MergedJSON{map[string]any{"lost": lost}, kit.MessageJSON(p)}); err != nil {
			return err
		}
	} else {
		printPlanTable(a, p, lost)
		if p.FailoverWait != "" {
			a.Printf("\nNote: %s.\n", kit.Sanitize(p.FailoverWait))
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
		return kit.NewStatusError(client.ExitRefused, "the quorum would be "+p.Quorum)
	case len(nowhere) > 0:
		return kit.NewStatusError(client.ExitRefused, "no node could run "+kit.CommaList(nowhere))
	}
	return nil
}

func printPlanTable(a *kit.App, p *apipb.PlanResponse, lost []string) {
	if len(p.Items) == 0 {
		a.Printf("Nothing would change: nothing is on %s.\n", kit.Sanitize(kit.CommaList(lost)))
		return
	}
	a.Printf("If %s failed now:\n\n", kit.Sanitize(strings.Join(lost, " and ")))
	g := kit.Grid{Head: table.Row{"What", "Kind", "From", "To", "Why"}}
	for _, i := range p.Items {
		to := cmp.Or(i.To, "nowhere")
		if i.Off && i.To != "" {
			to += " (off)"
		}
		g.Rows = append(g.Rows, kit.Row(i.Name, i.Kind, i.From, to, i.Why))
	}
	a.PrintGrid(g)
}

// printShutdownPlan prints the order and the estimated duration of a shutdown.
func printShutdownPlan(ctx context.Context, a *kit.App, cl *client.Client, stop bool) error {
	res, err := cl.Cluster.ShutdownPlan(ctx, connect.NewRequest(&apipb.ShutdownPlanRequest{Stop: stop}))
	switch {
	case err != nil:
		return err
	case a.WantsJSON():
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	case len(res.Msg.Waves) == 0:
		a.Printf("Nothing runs, so a shutdown takes no time.\n")
		return nil
	}
	p, g := res.Msg, kit.Grid{Head: table.Row{"Wave", "Time", "Memory", "Saved", "Stopped"}}
	for i, w := range p.Waves {
		g.Rows = append(g.Rows,
			kit.Row(i+1, kit.RoundedMillis(w.EstimateMs), kit.FormatMiB(w.MemoryMib), kit.CommaList(w.Saved), kit.CommaList(w.Stopped)))
	}
	a.PrintGrid(g)
	a.Printf("\nA shutdown takes about %v, or %v if every guest uses all of its shutdown timeout.\n",
		kit.RoundedMillis(p.EstimateMs), kit.RoundedMillis(p.LongestMs))
	switch {
	case stop:
	case p.Measured:
		a.Printf("The last shutdown saved %d MiB of memory per second.\n", p.SaveRate)
	default:
		a.Printf("That assumes that %d MiB of memory are saved per second. A trial shutdown measures the rate.\n", p.SaveRate)
	}
	return nil
}
