package vms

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
	"quorate/ui/cli/kit"
)

// BalanceCommand returns `clusterctl balance`, which groups the load-balancing commands.
func BalanceCommand(a *kit.App) *cobra.Command {
	return kit.Noun("balance", "Balance VMs between nodes by load",
		`Each node measures its CPU usage, its memory usage, and how much of the time tasks wait for these
resources. VMs are live-migrated from loaded nodes to less loaded ones if the difference is large
and sustained. A VM is migrated at most once an hour. The placement policies apply here too (see
group set, rule set and placement set).

Balancing is off until you set a level. balance run shows which VMs would be migrated now.`,
		`  clusterctl balance show
  clusterctl balance run
  clusterctl balance set --level medium --hours 22-6
  clusterctl balance set --rules rules.txt`,
		&cmdBalanceShow{app: a}, &cmdBalanceRun{app: a}, &cmdBalanceSet{app: a}, &cmdBalanceTest{app: a})
}

// nodeLoadJSON is the JSON form of a node's load, with thousandths converted to percentages.
type nodeLoadJSON struct {
	Node      string          `json:"node"`
	Known     bool            `json:"known"`
	Loaded    float64         `json:"loaded_percent"`
	Used      kit.JSONMessage `json:"used"`
	CPUs      uint64          `json:"cpus"`
	MemoryMiB uint64          `json:"memory_mib"`
	Waits     waitJSON        `json:"waits_percent"`
	Classes   []string        `json:"classes"`

	Machines map[string]kit.JSONMessage `json:"machines"`
}

type waitJSON struct {
	CPU    float64 `json:"cpu"`
	Memory float64 `json:"memory"`
	IO     float64 `json:"io"`
}

func newNodeLoadJSON(n *apipb.NodeLoad) nodeLoadJSON {
	l := n.GetLoad()
	out := nodeLoadJSON{
		n.Node, n.Known, float64(n.Loaded) / 10, kit.MessageJSON(l.GetUsed()), n.Cpus, n.MemoryMib,
		waitJSON{float64(l.GetCpuStalled()) / 10, float64(l.GetMemoryStalled()) / 10, float64(l.GetIoStalled()) / 10},
		kit.OrEmpty(n.Classes),
		map[string]kit.JSONMessage{},
	}
	for name, u := range l.GetMachines() {
		out.Machines[name] = kit.MessageJSON(u)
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
	app    *kit.App
	record string
	span   time.Duration
	every  time.Duration
}

func (c *cmdBalanceShow) Command() *cobra.Command {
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
			return c.app.LongRunning(c.follow)(cmd, args)
		}
		return c.app.SingleRequest(c.run)(cmd, args)
	}
	return cmd
}

func (c *cmdBalanceShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.span != 0 {
		return kit.UsageError("--for is the length of a recording: name its file with --record")
	}
	res, err := cl.Cluster.BalanceShow(ctx, connect.NewRequest(&apipb.BalanceShowRequest{}))
	if err != nil {
		return err
	}
	return printBalance(c.app, res.Msg)
}

// recordEvery is the default interval between the samples of a recording. The balancer samples at the same
// rate.
const recordEvery = 10 * time.Second

func (c *cmdBalanceShow) follow(ctx context.Context, cl *client.Client, _ []string) (err error) {
	if c.every < time.Second {
		return kit.UsageError("--every %v is too short: the shortest interval is 1s", c.every)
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
			_ = kit.PrintText(c.app.Err, fmt.Sprintf("no sample at %s: %v\n", time.Now().Format(time.TimeOnly), err))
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
		c.app.Printf("Recorded to %s, samples: %d. Try out settings on it with `clusterctl balance test %s`.\n",
			c.record, lines, shell.Quote(c.record))
		return nil
	}
}

func printBalance(a *kit.App, b *apipb.BalanceInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(balanceJSON{b.Level, b.Hours, b.AfterMs, kit.OrEmpty(b.Rules), kit.Map(b.Nodes, newNodeLoadJSON)})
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
	kit.PrintPairs(a.Out, kit.Row("Level", b.Level), kit.Row("Hours", hours), kit.Row("After", after))
	g := kit.Grid{
		Head: table.Row{"Node", "Loaded", "Processors", "of", "Memory", "of", "Waits for processors", "memory", "I/O", "Machines", "Classes"},
	}
	for _, n := range b.Nodes {
		if !n.Known {
			g.Rows = append(g.Rows, kit.Row(n.Node, "unknown", "", n.Cpus, "", kit.FormatMiB(n.MemoryMib), "", "", "", "", kit.CommaList(n.Classes)))
			continue
		}
		l := n.Load
		g.Rows = append(g.Rows, kit.Row(n.Node, promille(n.Loaded), fmt.Sprintf("%.1f", float64(l.Used.GetCpuMilli())/1000), n.Cpus,
			kit.FormatMiB(uint64(l.Used.GetMemoryMib())), kit.FormatMiB(n.MemoryMib),
			promille(l.CpuStalled), promille(l.MemoryStalled), promille(l.IoStalled), len(l.Machines), kit.CommaList(n.Classes)))
	}
	a.PrintSection("Nodes", g)
	if len(b.Rules) > 0 {
		a.Printf("\nRules\n")
	}
	for _, r := range b.Rules {
		a.Printf("%s\n", kit.Sanitize(r))
	}
	return nil
}

// promille formats thousandths as a percentage.
func promille(n int64) string { return fmt.Sprintf("%d%%", (n+5)/10) }

type cmdBalanceRun struct {
	app   *kit.App
	apply bool
}

func (c *cmdBalanceRun) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run", Short: "Show which VMs would be migrated now, or migrate them", Args: cobra.NoArgs,
		Long: `Shows which VMs would be migrated because of the current load, ignoring how long the load has
lasted and the allowed hours. With --apply the VMs are migrated. If balancing is off, the level
medium is assumed.`,
		Example: "  clusterctl balance run\n  clusterctl balance run --apply",
		RunE:    c.app.SingleRequest(c.run),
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
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{map[string]bool{"applied": c.apply}, kit.MessageJSON(res.Msg)})
	}
	if len(moves) == 0 {
		c.app.Printf("The load is balanced: no VM would be migrated.\n")
		return nil
	}
	g := kit.Grid{Head: table.Row{"Machine", "From", "To", "Why"}}
	for _, m := range moves {
		why := m.Why
		if m.Refused != "" {
			why = "refused: " + m.Refused
		}
		g.Rows = append(g.Rows, kit.Row(m.Group, m.From, m.To, why))
	}
	c.app.PrintGrid(g)
	if c.apply {
		c.app.Printf("\nThe migrations have started: see `clusterctl migration list`.\n")
	} else {
		c.app.Printf("\nNothing was changed. Use --apply to migrate these VMs.\n")
	}
	return nil
}
