package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

const (
	estatePollInterval = 500 * time.Millisecond
	// estateOutage is how long a command that follows an import waits for a cluster that does not respond, as during a failover.
	estateOutage = time.Minute
)

type cmdEstateRehearse struct {
	app       *app
	selection estateSelection
	rehearsal rehearsalFlags
}

func (c *cmdEstateRehearse) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rehearse [SOURCE [VM...]]", Short: "Boot VMs of a source without copying or changing them",
		Long: `Boots VMs from the files of a source, in their order, and reports what their screens and guest agents
showed. What they write is discarded. They have no network, or only one among themselves.`,
		Example:           "  clusterctl estate rehearse hv1 --all\n  clusterctl estate rehearse hv1 dc1 sql --isolated-network --keep 1h",
		ValidArgsFunction: firstArgOnly(c.app.sourceNames()),
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, args []string) error {
			plan, err := c.selection.plan(ctx, c.app, cl, args, "ready", "undecided")
			if err != nil {
				return err
			}
			res, err := cl.Estates.EstateRequests(ctx, connect.NewRequest(plan))
			if err != nil {
				return err
			}
			return c.rehearsal.run(ctx, c.app, cl, res.Msg.Vms)
		}),
	}
	c.selection.add(cmd, "all VMs that are ready or undecided")
	c.rehearsal.add(cmd)
	cmd.Flags().BoolVar(&c.rehearsal.noWait, "no-wait", false, "return when the rehearsal has begun")
	return cmd
}

type cmdEstateImport struct {
	app                       *app
	cmd                       *cobra.Command
	selection                 estateSelection
	volume, start             string
	bandwidth                 size
	overcommit, check, noWait bool
}

func (c *cmdEstateImport) command() *cobra.Command {
	c.cmd = &cobra.Command{
		Use: "import [SOURCE [VM...]]", Short: "Import VMs of a source as one task",
		Long: `Checks the space and the capacity for all VMs, imports them in their order, and makes them highly
available. VMs that are imported already are skipped. One that fails does not stop the others.

The import continues without this command, and on another node if its own is lost. The flags take
precedence over a plan file.`,
		Example: `  clusterctl estate import hv1 --all --check
  clusterctl estate import hv1 dc1 sql --start at-once --bandwidth 200MiB
  clusterctl estate import --plan plan.yaml`,
		ValidArgsFunction: firstArgOnly(c.app.sourceNames()),
		RunE:              c.app.long(c.run),
	}
	c.selection.add(c.cmd, "all VMs that are ready")
	f := c.cmd.Flags()
	f.StringVar(&c.volume, "volume", "", "`volume` for the VMs that have none (default: the one with the most free space)")
	f.StringVar(&c.start, "start", "", "`when` each VM starts: no, after-copy or at-once (default no)")
	f.Var(rate{&c.bandwidth}, "bandwidth", "limit for all copies together in `bytes` per second, as in 100MiB")
	f.BoolVar(&c.overcommit, "overcommit", false, "begin even if the space or the capacity seems too small")
	f.BoolVar(&c.check, "check", false, "only show the forecast")
	f.BoolVar(&c.noWait, "no-wait", false, "return when the import has begun")
	complete(c.cmd, "volume", c.app.names(volumeNames))
	complete(c.cmd, "start", cobra.FixedCompletions([]string{"no", "after-copy", "at-once"}, cobra.ShellCompDirectiveNoFileComp))
	complete(c.cmd, "bandwidth", cobra.NoFileCompletions)
	return c.cmd
}

func (c *cmdEstateImport) run(ctx context.Context, cl *client.Client, args []string) error {
	plan, err := c.selection.plan(ctx, c.app, cl, args, "ready")
	if err != nil {
		return err
	}
	if c.selection.all && len(plan.Vms) == 0 {
		return c.app.printEstateForecast(&apipb.EstateForecast{})
	}
	plan.Volume = cmp.Or(c.volume, plan.Volume)
	plan.Start = cmp.Or(c.start, plan.Start)
	if c.cmd.Flags().Changed("overcommit") {
		plan.Overcommit = c.overcommit
	}
	if c.cmd.Flags().Changed("bandwidth") {
		plan.Bandwidth = uint64(c.bandwidth)
	}
	if !c.check {
		res, err := cl.Estates.EstateImport(ctx, connect.NewRequest(plan))
		if err != nil {
			return err
		}
		return c.app.followEstate(ctx, cl, res.Msg, c.noWait)
	}
	res, err := cl.Estates.EstateCheck(ctx, connect.NewRequest(plan))
	if err != nil {
		return err
	}
	if err := c.app.printEstateForecast(res.Msg); err != nil || len(res.Msg.Obstacles) == 0 {
		return err
	}
	return &statusError{client.ExitRefused, "the import would be refused"}
}

func wholeSeconds(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}

func (a *app) printEstateForecast(f *apipb.EstateForecast) error {
	if a.asJSON() {
		return a.printJSON(message(f))
	}
	if len(f.Vms) == 0 {
		a.printf("There is no VM to import.\n")
	}
	a.printEstateItems(f.Vms)
	for _, name := range f.Skipped {
		a.printf("%s is imported already.\n", clean(name))
	}
	for _, v := range f.Volumes {
		a.printf("%s needs %s, and has %s free.\n", clean(v.Volume), formatSize(v.Needed), formatSize(v.Free))
	}
	if f.DurationMs > 0 {
		a.printf("Reading %s takes about %v.\n", formatSize(f.Bytes), wholeSeconds(f.DurationMs))
	}
	a.printEstateFindings("Warning", f.Warnings)
	a.printEstateFindings("Obstacle", f.Obstacles)
	return nil
}

func (a *app) printEstateItems(items []*apipb.EstateItemInfo) {
	if len(items) == 0 {
		return
	}
	g := grid{head: table.Row{"Name", "Volume", "Size", "State"}}
	for _, item := range items {
		g.rows = append(g.rows, row(item.Name, item.Volume, formatSize(item.Bytes), item.State))
	}
	a.grid(g)
	for _, item := range items {
		if item.Reason != "" {
			a.printf("%s: %s\n", clean(item.Name), clean(item.Reason))
		}
	}
}

// followEstate shows an import that has just begun. It fails unless all its VMs are imported.
func (a *app) followEstate(ctx context.Context, cl *client.Client, forecast *apipb.EstateForecast, noWait bool) error {
	if noWait || len(forecast.Vms) == 0 {
		return a.printEstateForecast(forecast)
	}
	if !a.asJSON() {
		_ = a.printEstateForecast(forecast) // only JSON can fail
	}
	run, err := a.awaitEstate(ctx, cl)
	if err != nil {
		return withMessage(err, func(text string) string { return text + ". The import continues: see `clusterctl estate status`" })
	}
	if err := a.printEstateImport(run); err != nil || run.GetState() == "done" {
		return err
	}
	return errors.New("not all VMs were imported and started as planned")
}

func (a *app) awaitEstate(ctx context.Context, cl *client.Client) (*apipb.EstateImportInfo, error) {
	line := a.live(a.out)
	defer line.clear()
	for answered := time.Now(); ; {
		info, err := showEstate(ctx, cl)
		switch run := info.GetImport(); {
		case err != nil && (!isTransient(err) || time.Since(answered) > estateOutage):
			return nil, err
		case err != nil:
		case run.GetState() != "running":
			return run, nil
		default:
			answered = time.Now()
			if !a.asJSON() && run.Task != 0 {
				line.update(run.Node, estateProgress(run))
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(estatePollInterval):
		}
	}
}

func estateProgress(run *apipb.EstateImportInfo) string {
	text := fmt.Sprintf("%s of %s", formatSize(run.Copied), formatSize(run.Total))
	if run.Task != 0 {
		text += fmt.Sprintf(", task %d on %s", run.Task, run.Node)
	}
	if run.RemainingMs > 0 {
		text += fmt.Sprintf(", about %v left", wholeSeconds(run.RemainingMs))
	}
	return text
}

func (a *app) printEstateImport(run *apipb.EstateImportInfo) error {
	switch {
	case a.asJSON():
		return a.printJSON(message(cmp.Or(run, &apipb.EstateImportInfo{})))
	case run == nil:
		a.printf("There has been no import from a source.\n")
	default:
		printPairs(a.out, row("Source", run.Source), row("State", run.State), row("Reason", run.Reason), row("Copied", estateProgress(run)))
		a.printf("\n")
		a.printEstateItems(run.Vms)
	}
	return nil
}

type cmdEstateStatus struct{ app *app }

func (c *cmdEstateStatus) command() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the latest import from a source", Args: cobra.NoArgs,
		Long:    "Shows the progress of the latest import, and the result of each of its VMs.",
		Example: "  clusterctl estate status",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			info, err := showEstate(ctx, cl)
			if err != nil {
				return err
			}
			return c.app.printEstateImport(info.Import)
		}),
	}
}

type cmdEstateResume struct {
	app    *app
	noWait bool
}

func (c *cmdEstateResume) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "resume", Short: "Continue an import that has failed or was cancelled", Args: cobra.NoArgs,
		Long:    "Imports the VMs that the latest import has left, with its plan and the decisions made since.",
		Example: "  clusterctl estate resume",
		RunE: c.app.long(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Estates.EstateResume(ctx, connect.NewRequest(&apipb.EstateEmpty{}))
			if err != nil {
				return err
			}
			return c.app.followEstate(ctx, cl, res.Msg, c.noWait)
		}),
	}
	cmd.Flags().BoolVar(&c.noWait, "no-wait", false, "return when the import has begun")
	return cmd
}

type cmdEstateCancel struct{ app *app }

func (c *cmdEstateCancel) command() *cobra.Command {
	return &cobra.Command{
		Use: "cancel", Short: "Cancel the import from a source", Args: cobra.NoArgs,
		Long: `Ends the import, and removes what was copied of its current VM. The imported VMs stay, and the disks
of those that have started at once are still copied.`,
		Example: "  clusterctl estate cancel",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			_, err := cl.Estates.EstateCancel(ctx, connect.NewRequest(&apipb.EstateEmpty{}))
			return c.app.acknowledge("The import was cancelled.", err)
		}),
	}
}
