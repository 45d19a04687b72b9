package cli

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/input/quantity"
)

func init() { commands = append(commands, func(a *app) maker { return nounPlacement{a} }) }

// nounPlacement groups the commands for capacity limits.
type nounPlacement struct{ app *app }

func (n nounPlacement) command() *cobra.Command {
	return noun("placement", "Show and set how much memory and CPU VMs may use, and the reserve",
		`The cluster places VMs on nodes with free capacity. Together, the VMs of a node may use all of its
memory, or the percentage that you set, and as many vCPUs per physical CPU as you allow.

With a reserve, the cluster keeps spare capacity for node failures. It reports which failures it
could not absorb, and with --refuse-starts it refuses to start VMs that would use the reserve.`,
		"  clusterctl placement show\n  clusterctl placement set --memory 90% --processors 400%\n  clusterctl placement set --reserve 1 "+
			"--refuse-starts",
		&cmdPlacementShow{n.app}, &cmdPlacementSet{app: n.app})
}

type cmdPlacementShow struct{ app *app }

func (c *cmdPlacementShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the capacity used on each node, and the reserve", Args: cobra.NoArgs,
		Long: `Shows the settings and how much memory and CPU the VMs of each node use. With a reserve, also
shows the node failures that could not be absorbed now, and the VMs that would not fit on any
node.`,
		Example: "  clusterctl placement show",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Cluster.PlacementShow(ctx, connect.NewRequest(&apipb.PlacementShowRequest{}))
			if err != nil {
				return err
			}
			return c.app.printPlacement(res.Msg)
		}),
	}
}

type cmdPlacementSet struct {
	app                *app
	memory, processors string
	reserve            uint32
	refuse             bool
}

func (c *cmdPlacementSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set how much memory and CPU VMs may use, and the reserve", Args: cobra.NoArgs,
		Long: `Changes the settings that you name and keeps the others. Running VMs stay where they are.

--memory and --processors are percentages of a node's capacity: --memory 90% leaves 10% to the
node itself, and --processors 400% allows four vCPUs for each physical CPU. The limits also apply
to failovers.`,
		Example: "  clusterctl placement set --memory 90% --processors 400%\n  clusterctl placement set --reserve 1 --refuse-starts\n  " +
			"clusterctl placement set --reserve 0 --refuse-starts=false",
	}
	f := cmd.Flags()
	f.StringVar(&c.memory, "memory", "", "`percent` of a node's memory that its VMs may use together (default 100%)")
	f.StringVar(&c.processors, "processors", "", "vCPUs as `percent` of a node's CPUs, or unlimited (default unlimited)")
	f.Uint32Var(&c.reserve, "reserve", 0, "number of `nodes` that may fail at once without a lack of capacity; 0: no reserve")
	f.BoolVar(&c.refuse, "refuse-starts", false, "refuse to start VMs that would use the reserve")
	complete(cmd, "memory", cobra.NoFileCompletions)
	complete(cmd, "processors", cobra.FixedCompletions([]string{"100%", "200%", "400%", "unlimited"}, cobra.ShellCompDirectiveNoFileComp))
	complete(cmd, "reserve", cobra.FixedCompletions([]string{"0", "1", "2"}, cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error { return c.run(ctx, cl, cmd) })
	return cmd
}

func (c *cmdPlacementSet) run(ctx context.Context, cl *client.Client, cmd *cobra.Command) error {
	r, set := &apipb.PlacementSetRequest{}, cmd.Flags().Changed
	if set("memory") {
		p, err := percent("--memory", c.memory)
		if err != nil {
			return err
		}
		r.MemoryPercent = &p
	}
	if set("processors") {
		p := uint32(0)
		if !strings.EqualFold(c.processors, "unlimited") {
			var err error
			if p, err = percent("--processors", c.processors); err != nil {
				return err
			}
		}
		r.CpuPercent = &p
	}
	if set("reserve") {
		r.Reserve = &c.reserve
	}
	if set("refuse-starts") {
		r.Refuse = &c.refuse
	}
	if r.MemoryPercent == nil && r.CpuPercent == nil && r.Reserve == nil && r.Refuse == nil {
		return usage("name a setting, as in --reserve 1")
	}
	res, err := cl.Cluster.PlacementSet(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	return c.app.printPlacement(res.Msg)
}

// leastBare is the smallest percentage accepted without a percent sign: --processors 4 could mean four vCPUs
// per physical CPU, which is 400%.
const leastBare = 20

// percent parses a percentage of at least 1.
func percent(flag, text string) (uint32, error) {
	n, err := quantity.Percent(text)
	switch {
	case err != nil:
		return 0, usage("%s: %v", flag, err)
	case n == 0:
		return 0, usage("%s %q: use at least 1%%, as in 90%%", flag, text)
	case n < leastBare && !strings.ContainsAny(text, "%％"):
		return 0, usage("%s %s is ambiguous: write %d%%, or %d%% for %d times what a node has", flag, text, n, n*100, n)
	}
	return n, nil
}

func (a *app) printPlacement(p *apipb.PlacementInfo) error {
	if a.asJSON() {
		return a.printJSON(message(p))
	}
	processors := "unlimited"
	if p.CpuPercent != 0 {
		processors = fmt.Sprintf("%d%%", p.CpuPercent)
	}
	reserve := "none"
	switch {
	case p.Reserve > 0 && p.Refuse:
		reserve = fmt.Sprintf("for the failure of %s; starts that would use it are refused", counted(int32(p.Reserve), "node"))
	case p.Reserve > 0:
		reserve = "for the failure of " + counted(int32(p.Reserve), "node")
	}
	printPairs(a.out, row("Memory for VMs", fmt.Sprintf("%d%%", p.MemoryPercent)), row("CPUs for VMs", processors), row("Reserve", reserve))
	g := grid{head: table.Row{"Node", "State", "Machines", "Memory used", "of", "Processors used", "of"}}
	for _, n := range p.Nodes {
		memoryLimit, cpuLimit := memory(n.MemoryMib), "unlimited"
		if n.Cpus != 0 {
			cpuLimit = fmt.Sprint(n.Cpus)
		}
		g.rows = append(g.rows, row(n.Node, n.State, n.Machines, memory(n.MemoryGivenMib), memoryLimit, n.CpusGiven, cpuLimit))
	}
	a.section("Nodes", g)
	if p.Reserve > 0 {
		a.printf("\n")
	}
	for _, x := range p.Shortages {
		a.printf("Reserve missing: %s.\n", clean(x.Text))
	}
	if p.Reserve > 0 && len(p.Shortages) == 0 {
		a.printf("The reserve is complete.\n")
	}
	return nil
}
