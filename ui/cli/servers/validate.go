package servers

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// ValidateCommand returns `clusterctl validate`.
func ValidateCommand(a *kit.App) *cobra.Command { return (&cmdValidate{app: a}).Command() }

// cmdValidate tests whether servers are suitable for a cluster.
type cmdValidate struct {
	app    *kit.App
	req    apipb.ValidateRequest
	report string
	probe  bool
	watch  bool
	every  time.Duration
}

func (c *cmdValidate) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "validate", Short: "Test whether servers and their SAN are suitable for a cluster", Args: kit.ArgsAsFlagValues("node", math.MaxInt),
		Long: `Tests the named servers and their SAN, or the nodes of this cluster: identities, connections on
each network with full-size packets, firewalls, names, clocks and their sources, versions,
programs, CPUs, spare capacity for a node failure, whether all nodes see the same LUNs, and their
latency.

Free LUNs are also tested for reservations, arbitration between all nodes at once, failover from
node to node, and persistence across a power loss. LUNs that contain data or are in use are only
read, and a cluster in production is not tested under load. The exit status is 6 if there are
errors; warnings alone are not errors.

A server is named by the enrolment line that ` + "`clusterctl node enroll`" + ` prints on it. If the servers
share an enrolment key (/etc/quorate/enroll.key), use its name or address instead.

--probe-guest also migrates a VM without an operating system between the nodes of the cluster, and
then deletes it.

--watch repeats the tests until you interrupt it, and adds an event for each result that changes:
an error has the level error, a warning the level warning.`,
		Example: `  clusterctl validate --node s1 --node s2 --portal 192.168.0.1:3260 --report validation.html
  clusterctl validate --node s1 --node s2 --disk /dev/disk/by-id/wwn-0x5000c500a1b2c3d4
  clusterctl validate --probe-guest
  clusterctl validate --watch --every 6h --report /var/lib/quorate/validation.html`,
		RunE: c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.StringArrayVar(&c.req.Nodes, "node", nil, "`node` to test: enrolment line, name or address; can be repeated (default: "+
		"those of the cluster)")
	f.StringArrayVar(&c.req.Portals, "portal", nil, "`host:port` of an iSCSI portal to test; can be repeated")
	f.StringArrayVar(&c.req.Disks, "disk", nil, "`path` of a kernel-attached LUN to test, before there is a cluster; can be repeated")
	f.StringVar(&c.report, "report", "", "`file` for the report, as one HTML page; an earlier report there is compared and replaced")
	f.BoolVar(&c.probe, "probe-guest", false, "also live-migrate a small VM between the nodes and measure its pauses")
	f.BoolVar(&c.watch, "watch", false, "repeat the tests and add an event for each change")
	f.DurationVar(&c.every, "every", 0, "`time` between two validations with --watch (default 1h)")
	kit.CompleteFlag(cmd, "every", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "node", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "portal", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "disk", cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
	kit.CompleteFlag(cmd, "report", cobra.FixedCompletions([]string{"html"}, cobra.ShellCompDirectiveFilterFileExt))
	return cmd
}

func (c *cmdValidate) run(ctx context.Context, cl *client.Client, _ []string) error {
	switch {
	case len(c.req.Nodes) > 0 && (c.probe || c.watch):
		return kit.UsageError("--probe-guest and --watch test the nodes of this cluster: leave out --node")
	case c.every != 0 && !c.watch:
		return kit.UsageError("--every requires --watch: add --watch, or leave out --every")
	case c.every != 0 && c.every < watchLeast:
		return kit.UsageError("--every %v is too short: use at least %v", c.every, watchLeast)
	case c.watch:
		return c.validateRepeatedly(ctx, cl)
	}
	report, err := c.runValidation(ctx, cl)
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		err = c.app.PrintJSON(kit.MessageJSON(report))
	} else {
		c.print(report)
	}
	if err != nil {
		return err
	}
	if c.report != "" {
		before, err := writeReport(c.report, report, c.app.Zone)
		if err != nil {
			return err
		}
		fmt.Fprintf(c.app.Err, "The report is in %s.\n", c.report)
		if before != nil {
			fmt.Fprintf(c.app.Err, "Since the last report there, of %s, %s changed.\n",
				before.Began, kit.FormatCount(int32(len(before.Changes)), "result"))
		}
	}
	if report.Errors > 0 {
		return kit.NewStatusError(
			client.ExitInvalid, fmt.Sprintf("validation found %s: fix what failed before you create a cluster",
				kit.FormatCount(report.Errors, "error")),
		)
	}
	return nil
}

// runValidation runs the tests and shows the current test on stderr.
func (c *cmdValidate) runValidation(ctx context.Context, cl *client.Client) (*apipb.Report, error) {
	stream, err := cl.Cluster.Validate(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	line := c.app.NewProgressLine(c.app.Err)
	defer line.Clear()
	for stream.Receive() {
		u := stream.Msg()
		if u.Running != "" {
			line.Update(u.Running, "testing: "+u.Running)
		}
		if u.Report == nil {
			continue
		}
		if c.probe {
			(&prober{c.app, cl, u.Report, line}).run(ctx)
		}
		return u.Report, ctx.Err()
	}
	line.Clear()
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, kit.NewStatusError(client.ExitFailed, "clusterd ended the validation without a report: run it again")
}

func (c *cmdValidate) print(r *apipb.Report) {
	g := kit.Grid{Head: table.Row{"Category", "Test", "Subject", "Result", "Finding"}}
	for _, k := range r.Checks {
		g.Rows = append(g.Rows, kit.Row(k.Category, k.Name, k.Subject, k.Result, k.Text))
	}
	c.app.PrintGrid(g)
	if advice := collectAdvice(r.Checks); len(advice) > 0 {
		c.app.Printf("\nWhat to do\n")
		for _, x := range advice {
			c.app.Printf("  %s: %s\n", kit.Sanitize(x.where), kit.Sanitize(x.text))
		}
	}
	c.app.Printf("\n%s\n", summary(r))
}

// advice is the recommended action for one or several checks.
type advice struct{ name, where, text string }

// collectAdvice lists the recommended actions. It merges those that are the same for several checks.
func collectAdvice(checks []*apipb.Check) (all []advice) {
	for _, k := range checks {
		if k.Advice == "" {
			continue
		}
		i := slices.IndexFunc(all, func(a advice) bool { return a.name == k.Name && a.text == k.Advice })
		switch {
		case i < 0 && k.Subject == "":
			all = append(all, advice{k.Name, k.Name, k.Advice})
		case i < 0:
			all = append(all, advice{k.Name, k.Name + ", " + k.Subject, k.Advice})
		case k.Subject != "":
			all[i].where += "; " + k.Subject
		}
	}
	return all
}

// summary describes the whole report in one line.
func summary(r *apipb.Report) string {
	return fmt.Sprintf("%s on %s: %s, %s, in %s.", kit.FormatCount(int32(len(r.Checks)), "test"), kit.CommaList(r.Nodes),
		kit.FormatCount(r.Errors, "error"), kit.FormatCount(r.Warnings, "warning"),
		(time.Duration(r.EndedMs-r.BeganMs) * time.Millisecond).Round(100*time.Millisecond))
}
