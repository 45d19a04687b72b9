package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

func init() { commands = append(commands, func(a *app) maker { return nounBalance{a} }) }

// nounBalance groups the load-balancing commands.
type nounBalance struct{ app *app }

func (n nounBalance) command() *cobra.Command {
	return noun("balance", "Balance VMs between nodes by load",
		`Each node measures its CPU usage, its memory usage, and how much of the time tasks wait for these
resources. VMs are live-migrated from loaded nodes to less loaded ones if the difference is large
and sustained. A VM is migrated at most once an hour. The placement policies apply here too (see
group set, rule set and placement set).

Balancing is off until you set a level. balance run shows which VMs would be migrated now.`,
		`  clusterctl balance show
  clusterctl balance run
  clusterctl balance set --level medium --hours 22-6
  clusterctl balance set --rules rules.txt`,
		&cmdBalanceShow{app: n.app}, &cmdBalanceRun{app: n.app}, &cmdBalanceSet{app: n.app}, &cmdBalanceTest{app: n.app})
}

// nodeLoadJSON is the JSON form of a node's load, with thousandths converted to percentages.
type nodeLoadJSON struct {
	Node      string      `json:"node"`
	Known     bool        `json:"known"`
	Loaded    float64     `json:"loaded_percent"`
	Used      messageJSON `json:"used"`
	CPUs      uint64      `json:"cpus"`
	MemoryMiB uint64      `json:"memory_mib"`
	Waits     waitJSON    `json:"waits_percent"`
	Classes   []string    `json:"classes"`

	Machines map[string]messageJSON `json:"machines"`
}

type waitJSON struct {
	CPU    float64 `json:"cpu"`
	Memory float64 `json:"memory"`
	IO     float64 `json:"io"`
}

func newNodeLoadJSON(n *apipb.NodeLoad) nodeLoadJSON {
	l := n.GetLoad()
	out := nodeLoadJSON{
		n.Node, n.Known, float64(n.Loaded) / 10, message(l.GetUsed()), n.Cpus, n.MemoryMib,
		waitJSON{float64(l.GetCpuStalled()) / 10, float64(l.GetMemoryStalled()) / 10, float64(l.GetIoStalled()) / 10},
		orEmpty(n.Classes),
		map[string]messageJSON{},
	}
	for name, u := range l.GetMachines() {
		out.Machines[name] = message(u)
	}
	return out
}

// balanceJSON is the JSON form of the balancer's settings and the load of the nodes.
type balanceJSON struct {
	Level   string         `json:"level"`
	Hours   string         `json:"hours"`
	AfterMS int64          `json:"after_ms"`
	Rules   []string       `json:"rules"`
	Nodes   []nodeLoadJSON `json:"nodes"`
}

type cmdBalanceShow struct {
	app    *app
	record string
	span   time.Duration
	every  time.Duration
}

func (c *cmdBalanceShow) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show", Short: "Show the load of the nodes, or record it", Args: cobra.NoArgs,
		Long: `Shows the settings, and the load of the nodes and their VMs, averaged over a minute. "Waits for"
is the share of time in which some task waited for CPU, memory or I/O. "Loaded" is the value by
which the balancer compares nodes: the CPU load or the memory load, whichever is higher. It
exceeds 100% if tasks have to wait.

With --record, writes the load to a file every ten seconds (or as set by --every) until --for has
elapsed or you interrupt the command. balance test tries out settings on such a file of up to 64
MiB: one day for about 100 VMs, or for 600 with --every 1m.`,
		Example: "  clusterctl balance show\n  clusterctl balance show --record monday.load --for 24h",
	}
	cmd.Flags().StringVar(&c.record, "record", "", "write the load to this `file`, one sample per line")
	cmd.Flags().DurationVar(&c.span, "for", 0, "with --record: how long to record (default until interrupted)")
	cmd.Flags().DurationVar(&c.every, "every", recordEvery, "with --record: interval between samples")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if c.record != "" {
			return c.app.long(c.follow)(cmd, args)
		}
		return c.app.once(c.run)(cmd, args)
	}
	return cmd
}

func (c *cmdBalanceShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.span != 0 {
		return usage("--for is the length of a recording: name its file with --record")
	}
	res, err := cl.Cluster.BalanceShow(ctx, connect.NewRequest(&apipb.BalanceShowRequest{}))
	if err != nil {
		return err
	}
	return c.app.printBalance(res.Msg)
}

// recordEvery is the default interval between the samples of a recording. The balancer samples at the same
// rate.
const recordEvery = 10 * time.Second

func (c *cmdBalanceShow) follow(ctx context.Context, cl *client.Client, _ []string) (err error) {
	if c.every < time.Second {
		return usage("--every %v is too short: the shortest interval is 1s", c.every)
	}
	f, err := os.OpenFile(c.record, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("create the recording file, which must not exist yet: %w", err)
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	lines, began := 0, time.Now()
	ticker := time.NewTicker(c.every)
	defer ticker.Stop()
	for {
		res, err := cl.Cluster.BalanceShow(ctx, connect.NewRequest(&apipb.BalanceShowRequest{Sample: true, First: lines == 0}))
		switch {
		case ctx.Err() != nil:
		case err != nil && lines == 0:
			return err
		case err != nil:
			_ = printText(c.app.err, fmt.Sprintf("no sample at %s: %v\n", time.Now().Format(time.TimeOnly), err))
		default:
			if _, err := f.Write(res.Msg.Sample); err != nil {
				return err
			}
			lines++
		}
		if c.span == 0 || time.Since(began)+c.every <= c.span {
			select {
			case <-ctx.Done():
			case <-ticker.C:
				continue
			}
		}
		c.app.printf("Recorded to %s, samples: %d. Try out settings on it with `clusterctl balance test %s`.\n",
			c.record, lines, shell.Quote(c.record))
		return nil
	}
}

func (a *app) printBalance(b *apipb.BalanceInfo) error {
	if a.asJSON() {
		return a.printJSON(balanceJSON{b.Level, b.Hours, b.AfterMs, orEmpty(b.Rules), each(b.Nodes, newNodeLoadJSON)})
	}
	hours := b.Hours
	if hours != "any" {
		hours += " o'clock UTC"
		if !b.Open {
			hours += " (not now)"
		}
	}
	after := "-"
	if b.AfterMs > 0 {
		after = (time.Duration(b.AfterMs) * time.Millisecond).String()
	}
	printPairs(a.out, row("Level", b.Level), row("Hours", hours), row("After", after))
	g := grid{
		head: table.Row{"Node", "Loaded", "Processors", "of", "Memory", "of", "Waits for processors", "memory", "I/O", "Machines", "Classes"},
	}
	for _, n := range b.Nodes {
		if !n.Known {
			g.rows = append(g.rows, row(n.Node, "unknown", "", n.Cpus, "", memory(n.MemoryMib), "", "", "", "", list(n.Classes)))
			continue
		}
		l := n.Load
		g.rows = append(g.rows, row(n.Node, promille(n.Loaded), fmt.Sprintf("%.1f", float64(l.Used.GetCpuMilli())/1000), n.Cpus,
			memory(uint64(l.Used.GetMemoryMib())), memory(n.MemoryMib),
			promille(l.CpuStalled), promille(l.MemoryStalled), promille(l.IoStalled), len(l.Machines), list(n.Classes)))
	}
	a.section("Nodes", g)
	if len(b.Rules) > 0 {
		a.printf("\nRules\n")
	}
	for _, r := range b.Rules {
		a.printf("%s\n", clean(r))
	}
	return nil
}

// promille formats thousandths as a percentage.
func promille(n int64) string { return fmt.Sprintf("%d%%", (n+5)/10) }

type cmdBalanceRun struct {
	app   *app
	apply bool
}

func (c *cmdBalanceRun) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run", Short: "Show which VMs would be migrated now, or migrate them", Args: cobra.NoArgs,
		Long: `Shows which VMs would be migrated because of the current load, ignoring how long the load has
lasted and the allowed hours. With --apply the VMs are migrated. If balancing is off, the level
medium is assumed.`,
		Example: "  clusterctl balance run\n  clusterctl balance run --apply",
		RunE:    c.app.once(c.run),
	}
	cmd.Flags().BoolVar(&c.apply, "apply", false, "migrate the VMs (default: only show them)")
	return cmd
}

func (c *cmdBalanceRun) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.BalanceRun(ctx, connect.NewRequest(&apipb.BalanceRunRequest{Apply: c.apply}))
	if err != nil {
		return err
	}
	moves := res.Msg.Moves
	if c.app.asJSON() {
		return c.app.printJSON(joined{map[string]bool{"applied": c.apply}, message(res.Msg)})
	}
	if len(moves) == 0 {
		c.app.printf("The load is balanced: no VM would be migrated.\n")
		return nil
	}
	g := grid{head: table.Row{"Machine", "From", "To", "Why"}}
	for _, m := range moves {
		why := m.Why
		if m.Refused != "" {
			why = "refused: " + m.Refused
		}
		g.rows = append(g.rows, row(m.Group, m.From, m.To, why))
	}
	c.app.grid(g)
	if c.apply {
		c.app.printf("\nThe migrations have started: see `clusterctl migration list`.\n")
	} else {
		c.app.printf("\nNothing was changed. Use --apply to migrate these VMs.\n")
	}
	return nil
}
