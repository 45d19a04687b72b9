package observe

import (
	"bufio"
	"cmp"
	"context"
	"strconv"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/cluster/report"
	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// LoadCommand returns `clusterctl load`, which groups the commands for the history of load.
func LoadCommand(a *kit.App) *cobra.Command {
	return kit.Noun("load", "Show or export the load of a VM, a node or a volume, for up to a year",
		`Each node keeps the load of all VMs, nodes and volumes: by the minute for 8 days, by ten minutes
for 35 days, and by the hour and the day for 400 days. It needs no quorum.`,
		"  clusterctl load vm vWS08-SQL01\n  clusterctl load volume Volume1 --since \"30 days ago\" --format csv > load.csv",
		&cmdLoad{
			app: a, kind: "vm", word: "VM", names: kit.VMNames,
			example: `  clusterctl load vm vWS08-SQL01 --since "2026-12-22 09:00" --until "2026-12-22 11:00"`,
		},
		&cmdLoad{app: a, kind: "node", word: "node", names: kit.NodeNames, example: `  clusterctl load node s1 --since "7 days ago"`},
		&cmdLoad{
			app: a, kind: "volume", word: "volume", names: kit.VolumeNames,
			example: `  clusterctl load volume Volume1 --since "365 days ago" --step 1h --format csv > load.csv`,
		})
}

type cmdLoad struct {
	app                        *kit.App
	kind, word, example        string
	names                      func(*apipb.StatusResponse) []string
	since, until, step, format string
}

func (c *cmdLoad) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: c.kind + " NAME", Short: "Show the load of a " + c.word, Args: cobra.ExactArgs(1),
		Long: "Shows the mean load of a " + c.word + ` in each step of a range of time, and the migrations, backups and
failovers in it. A step without measurements has no row. CSV and JSON have more values than the table.`,
		Example:           c.example,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(c.names)),
		RunE:              c.app.SingleRequest(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.since, "since", "", "begin at this `time`: 2h ago, 17:30 or \"2026-12-24 17:30\" (default an hour before the end)")
	f.StringVar(&c.until, "until", "", "end at this `time`, written as for --since (default now)")
	f.StringVar(&c.step, "step", "", "`time` that a row covers: 1m, 10m, 1h or 1d (default the shortest that gives at most 800 rows)")
	f.StringVar(&c.format, "format", "", "`format`: table, csv or json (default table, or json with -o json)")
	kit.CompleteFlag(cmd, "since", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "until", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "step", cobra.NoFileCompletions)
	kit.SetFlagWords(cmd, "format", string(kit.OutputTable), report.FormatCSV, report.FormatJSON)
	return cmd
}

func (c *cmdLoad) request(name string) (req *apipb.HistoryRequest, err error) {
	req = map[string]*apipb.HistoryRequest{"vm": {Vm: name}, "node": {Node: name}, "volume": {Volume: name}}[c.kind]
	if req.SinceMs, err = parseTimeFlag(c.app, "since", c.since); err != nil {
		return nil, err
	}
	if req.UntilMs, err = parseTimeFlag(c.app, "until", c.until); err != nil {
		return nil, err
	}
	if c.step != "" {
		step, err := quantity.Time(c.step)
		if err != nil {
			return nil, kit.UsageError("--step: %v", err)
		}
		req.StepMs = step.Milliseconds()
	}
	return req, nil
}

func (c *cmdLoad) run(ctx context.Context, cl *client.Client, args []string) error {
	standard := string(kit.OutputTable)
	if c.app.WantsJSON() {
		standard = report.FormatJSON
	}
	req, err := c.request(args[0])
	if err != nil {
		return err
	}
	res, err := cl.History.History(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if res.Msg.Fault != "" {
		_ = kit.PrintText(c.app.Err, "Warning: this node cannot write its copy of the history: "+kit.Sanitize(res.Msg.Fault)+".\n")
	}
	switch cmp.Or(c.format, standard) {
	case report.FormatJSON:
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	case report.FormatCSV:
		out := bufio.NewWriter(c.app.Out)
		return cmp.Or(report.WriteHistory(out, res.Msg, c.app.Zone), out.Flush())
	}
	c.print(res.Msg)
	return nil
}

// historyColumn is a column of the table.
type historyColumn struct {
	title string
	text  func(*apipb.HistorySample) string
}

// measurement returns a column that shows a dash where its value was not measured.
func measurement(title string, format func(float64) string, value func(*apipb.HistorySample) *float64) historyColumn {
	return historyColumn{title, func(s *apipb.HistorySample) string {
		if value(s) == nil {
			return "-"
		}
		return format(*value(s))
	}}
}

func historyColumns(kind string) (columns []historyColumn) {
	type sample = *apipb.HistorySample
	number := func(decimals int, unit string) func(float64) string {
		return func(v float64) string { return strconv.FormatFloat(v, 'f', decimals, 64) + unit }
	}
	size := func(v float64) string { return kit.FormatSize(int64(v)) }
	sum := func(a, b *float64) *float64 {
		if a == nil || b == nil {
			return nil
		}
		return new(*a + *b)
	}
	if kind == "vm" {
		columns = append(columns, historyColumn{"Node", sample.GetNode})
	}
	if kind != "volume" {
		columns = append(columns,
			measurement("CPU", number(0, " %"), func(s sample) *float64 { return s.CpuPercent }),
			measurement("Wait", number(0, " %"), func(s sample) *float64 { return s.CpuWaitPercent }),
			measurement("Memory", size, func(s sample) *float64 { return s.MemoryUsedBytes }),
			measurement("Network/s", size, func(s sample) *float64 { return sum(s.ReceivedBytesPerSecond, s.SentBytesPerSecond) }))
	}
	columns = append(columns,
		measurement("Latency", number(1, " ms"), func(s sample) *float64 { return s.DiskLatencyMs }),
		measurement("IOPS", number(0, ""), func(s sample) *float64 { return sum(s.ReadsPerSecond, s.WritesPerSecond) }),
		measurement("Disks/s", size, func(s sample) *float64 { return sum(s.ReadBytesPerSecond, s.WrittenBytesPerSecond) }))
	if kind == "volume" {
		columns = append(columns, measurement("Used", size, func(s sample) *float64 { return s.SpaceUsedBytes }))
	}
	return columns
}

func (c *cmdLoad) print(h *apipb.HistoryResponse) {
	if len(h.Samples) == 0 {
		c.app.Printf("%s was not measured between %s and %s.\n",
			kit.Sanitize(h.Name), c.app.FormatMinute(h.SinceMs), c.app.FormatMinute(h.UntilMs))
	} else {
		columns := historyColumns(c.kind)
		g := kit.Grid{Head: table.Row{"Time"}}
		for _, column := range columns {
			g.Head = append(g.Head, column.title)
		}
		for _, s := range h.Samples {
			cells := []any{c.app.FormatMinute(s.AtMs)}
			for _, column := range columns {
				cells = append(cells, column.text(s))
			}
			g.Rows = append(g.Rows, kit.Row(cells...))
		}
		c.app.PrintGrid(g)
	}
	for i, m := range h.Markers {
		if i == 0 {
			c.app.Printf("\n")
		}
		c.app.Printf("%s  %s\n", c.app.FormatMinute(m.AtMs), kit.Sanitize(m.Text))
	}
}
