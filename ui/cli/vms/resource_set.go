package vms

import (
	"context"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/resources"
	"quorate/ui/cli/kit"
)

// resourceFlags configure a resource's dependencies, monitoring and restarts.
type resourceFlags struct {
	app                                       *kit.App
	typ, needs, restarts, onFailure           string
	looksAlive, isAlive, timeout, period, gap time.Duration
	noWait                                    bool
}

const resourcePolicy = `--needs: the resource runs only while all of these run. Of alternatives separated by |, at least
one must run.

--looks-alive and --is-alive: the intervals of the quick check and of the thorough check.
--timeout: how long a start, a stop or a check may take. A start that takes longer has failed. If
a stop takes longer, the processes of the resource are killed, and no others.

--restarts: how many times the resource may restart on its node within --restart-period, each
time after --restart-delay. If it fails more often, --on-failure applies: move moves the whole
group to another node, stay continues without the resource.`

func (f *resourceFlags) add(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.needs, "needs", "", "`resources` on which it depends, as in ip,db1|db2, or none")
	set.DurationVar(&f.looksAlive, "looks-alive", 0, "`time` between quick checks, by default 5s")
	set.DurationVar(&f.isAlive, "is-alive", 0, "`time` between thorough checks, by default 1m")
	set.DurationVar(&f.timeout, "timeout", 0, "`time` limit for a start, a stop or a check, by default 3m")
	set.StringVar(&f.restarts, "restarts", "", "`number` of restarts allowed on its node, by default 1")
	set.DurationVar(&f.period, "restart-period", 0, "`time` in which failures are counted, by default 15m")
	set.DurationVar(&f.gap, "restart-delay", 0, "`time` between a failure and the restart, by default 500ms")
	set.StringVar(&f.onFailure, "on-failure", "", "`move` the group to another node (the default), or stay")
	for _, name := range []string{"looks-alive", "is-alive", "timeout", "restart-period", "restart-delay", "needs"} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
	set.BoolVar(&f.noWait, "no-wait", false, "do not wait until it runs")
	kit.CompleteFlag(cmd, "restarts", cobra.FixedCompletions([]string{"default", "0", "1", "3"}, cobra.ShellCompDirectiveNoFileComp))
	kit.CompleteFlag(cmd, "on-failure", cobra.FixedCompletions([]string{"move", "stay"}, cobra.ShellCompDirectiveNoFileComp))
}

// request makes the request from the flags and settings.
func (f *resourceFlags) request(cmd *cobra.Command, args []string) (*apipb.ResourceSetRequest, error) {
	changed := cmd.Flags().Changed
	r := &apipb.ResourceSetRequest{Group: args[0], Name: args[1]}
	var err error
	if r.Settings, err = settings(args[2:]); err != nil {
		return nil, err
	}
	if changed("needs") {
		r.Needs = &apipb.Needs{All: splitNames(f.needs, "none")}
	}
	for _, t := range []struct {
		flag string
		from time.Duration
		to   **int64
	}{
		{"looks-alive", f.looksAlive, &r.LooksAliveMs},
		{"is-alive", f.isAlive, &r.IsAliveMs},
		{"timeout", f.timeout, &r.TimeoutMs},
		{"restart-period", f.period, &r.RestartPeriodMs},
		{"restart-delay", f.gap, &r.RestartDelayMs},
	} {
		if changed(t.flag) {
			*t.to = new(t.from.Milliseconds())
		}
	}
	switch n, err := strconv.ParseUint(f.restarts, 10, 31); {
	case !changed("restarts"):
	case f.restarts == "default":
		r.Restarts = proto.Int32(-1)
	case err != nil:
		return nil, kit.UsageError("--restarts %q: use a number or default", f.restarts)
	default:
		r.Restarts = new(int32(n)) //nolint:gosec // of 31 bits
	}
	switch f.onFailure {
	case "move", "stay":
		r.Stays = new(f.onFailure == "stay")
	case "":
	default:
		return nil, kit.UsageError("--on-failure %q: use move or stay", f.onFailure)
	}
	return r, nil
}

func (f *resourceFlags) send(ctx context.Context, cl *client.Client, r *apipb.ResourceSetRequest) error {
	r.Wait = !f.noWait
	res, err := cl.Cluster.ResourceSet(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	for _, note := range res.Msg.Notes {
		f.app.PrintError(kit.Sanitize(note))
	}
	return printResource(f.app, res.Msg.Group, r.Name)
}

type cmdResourceAdd struct{ resourceFlags }

func (c *cmdResourceAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add GROUP NAME --type TYPE [SETTING=VALUE…]", Short: "Add a resource to a group", Args: cobra.MinimumNArgs(2),
		Long: `Adds a resource to a group. If the group runs, the resource starts at once and the command waits
until it runs. If it does not start, it remains in the group: stop the group and correct the
resource with resource set. clusterctl resource --help lists the settings of each type.

For a disk with its own LUN, the cluster first looks at the contents. ext4 and XFS are used as
they are. format= creates a file system on an empty disk, and with --force on any disk.

` + resourcePolicy,
		Example: `  clusterctl resource add shop ip --type address ip=192.168.100.50
  clusterctl resource add shop web --type service --needs ip unit=nginx.service
  clusterctl resource add shop data --type disk lun='Cluster Disk 3' format=ext4 mount=/srv/db
  clusterctl resource add shop queue --type service --restarts 3 start='/opt/queue/bin/queue &' check='/opt/queue/bin/ping'`,
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.ResourceGroupNames)),
	}
	c.add(cmd)
	cmd.Flags().StringVar(&c.typ, "type", "", "`type` of the resource")
	force := cmd.Flags().Bool("force", false, "take a LUN that belongs to another cluster; with format=, overwrite its data")
	var names []string
	for _, t := range resources.Types {
		names = append(names, t.Name)
	}
	kit.CompleteFlag(cmd, "type", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		if c.typ == "" {
			return kit.UsageError("name the type with --type: %s", kit.CommaList(names))
		}
		r, err := c.request(cmd, args)
		if err != nil {
			return err
		}
		if *force && r.Settings["format"] == "" && r.Settings["lun"] == "" {
			return kit.UsageError("--force is only for disks that are formatted or belong to another cluster: " +
				"use it with format=ext4 or lun='Cluster Disk 3'")
		}
		r.Add = true
		r.Type = c.typ
		r.Force = *force
		return c.send(ctx, cl, r)
	})
	return cmd
}

type cmdResourceSet struct{ resourceFlags }

func (c *cmdResourceSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set GROUP NAME [SETTING=VALUE…]", Short: "Change a resource's settings and its monitoring", Args: cobra.MinimumNArgs(2),
		Long: `Changes the settings that you name and keeps the others. An empty value, as in check=, removes a
setting. Monitoring can be changed at any time; settings and dependencies only while the group
is off. If the change lets a failed resource start again, the command waits until it runs.

` + resourcePolicy,
		Example: `  clusterctl resource set shop web --restarts 3 --restart-period 1h
  clusterctl resource set shop web --on-failure stay`,
		ValidArgsFunction: completeResources(c.app),
	}
	c.add(cmd)
	cmd.RunE = c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := c.request(cmd, args)
		if err != nil {
			return err
		}
		if proto.Equal(r, &apipb.ResourceSetRequest{Group: args[0], Name: args[1]}) {
			return kit.UsageError("name a setting as SETTING=VALUE, or a flag")
		}
		return c.send(ctx, cl, r)
	})
	return cmd
}
