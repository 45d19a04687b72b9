package vms

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// transferFlags configure how a VM's memory is transferred.
type transferFlags struct {
	streams, maxPause       uint32
	compress, remedies      string
	bandwidth, maxBandwidth kit.SizeValue
	pause                   time.Duration
}

func (c *transferFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Uint32Var(&c.streams, "streams", 0, "`number` of parallel connections for the memory, at most 16 (0: automatic)")
	f.StringVar(&c.compress, "compress", "", "auto, on or off; auto compresses if the CPUs have spare time and the network is the bottleneck")
	f.Var(kit.RateValue{SizeValue: &c.bandwidth}, "bandwidth", "bandwidth limit of one migration per second, as in 100MiB (0: none)")
	f.Var(kit.RateValue{SizeValue: &c.maxBandwidth}, "max-bandwidth", "bandwidth limit if memory changes faster than it is copied (0: none)")
	f.StringVar(&c.remedies, "converge", "", "what to do, in this order, if memory changes faster than it is copied: "+
		"wait, pause, bandwidth, throttle (default pause,bandwidth,throttle)")
	f.DurationVar(&c.pause, "max-pause", 0, "longest allowed pause if memory changes faster than it is copied (0: 500ms)")
	kit.CompleteFlag(cmd, "compress", cobra.FixedCompletions([]string{"auto", "on", "off"}, cobra.ShellCompDirectiveNoFileComp))
	for _, name := range []string{"streams", "bandwidth", "max-bandwidth", "converge", "max-pause"} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
}

// options returns the flags that were given, or nil if there are none.
func (c *transferFlags) options(f *pflag.FlagSet) *apipb.MigrationOptions {
	o, any := &apipb.MigrationOptions{}, false
	given := func(name string) bool {
		any = any || f.Changed(name)
		return f.Changed(name)
	}
	if given("streams") {
		o.Streams = &c.streams
	}
	if given("compress") {
		o.Compression = &c.compress
	}
	if given("bandwidth") {
		n := uint64(c.bandwidth)
		o.Bandwidth = &n
	}
	if given("max-bandwidth") {
		n := uint64(c.maxBandwidth)
		o.MaxBandwidth = &n
	}
	if given("converge") {
		o.Remedies = &c.remedies
	}
	if given("max-pause") {
		c.maxPause = uint32(c.pause.Milliseconds())
		o.MaxPauseMs = &c.maxPause
	}
	if !any {
		return nil
	}
	return o
}

type cmdMigrationSet struct {
	app     *kit.App
	out, in uint32
	node    kit.SizeValue
	transferFlags
}

func (c *cmdMigrationSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set the limits of migrations, and print the settings", Args: cobra.NoArgs,
		Long: `Sets how VMs migrate: how many at once, the bandwidth, the number of connections, the compression,
and what to do if a VM changes its memory faster than it is copied. Without flags, prints the
settings. network set --migration-order sets the networks to use.`,
		Example: "  clusterctl migration set\n  clusterctl migration set --out 4 --in 4 --node-bandwidth 1GiB --compress off",
	}
	f := cmd.Flags()
	f.Uint32Var(&c.out, "out", 0, "`number` of concurrent outgoing migrations per node (0: 2)")
	f.Uint32Var(&c.in, "in", 0, "`number` of concurrent incoming migrations per node (0: 2)")
	f.Var(kit.RateValue{SizeValue: &c.node}, "node-bandwidth", "bandwidth limit of all migrations from a node per second (0: none)")
	c.add(cmd)
	for _, name := range []string{"out", "in", "node-bandwidth"} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error { return c.run(ctx, cl, f) })
	return cmd
}

func (c *cmdMigrationSet) run(ctx context.Context, cl *client.Client, f *pflag.FlagSet) error {
	req := &apipb.MigrationSetRequest{Options: c.options(f)}
	if f.Changed("out") {
		req.Out = &c.out
	}
	if f.Changed("in") {
		req.In = &c.in
	}
	if f.Changed("node-bandwidth") {
		n := uint64(c.node)
		req.NodeBandwidth = &n
	}
	res, err := cl.Cluster.MigrationSet(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	s := res.Msg.Settings
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(s))
	}
	o := s.GetOptions()
	rate := func(n uint64) string {
		if n == 0 {
			return "unlimited"
		}
		return kit.FormatSize(int64(n)) + "/s"
	}
	streams := "automatic"
	if o.GetStreams() > 0 {
		streams = fmt.Sprint(o.GetStreams())
	}
	c.app.PrintGrid(kit.Grid{Rows: []table.Row{
		kit.Row("From a node at once", s.GetOut()), kit.Row("To a node at once", s.GetIn()),
		kit.Row("Bandwidth of a node", rate(s.GetNodeBandwidth())), kit.Row("Bandwidth of a migration", rate(o.GetBandwidth())),
		kit.Row("Bandwidth if memory changes too fast", rate(o.GetMaxBandwidth())), kit.Row("Connections", streams),
		kit.Row("Compression", o.GetCompression()),
		kit.Row("If memory changes too fast", o.GetRemedies()),
		kit.Row("Longest pause", cmp.Or(kit.Millis(int64(o.GetMaxPauseMs())), 500*time.Millisecond)),
	}})
	return nil
}
