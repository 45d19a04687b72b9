package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

type cmdBackupAttach struct {
	app   *app
	point pointChoice
	req   apipb.BackupAttachRequest
	limit time.Duration
}

func (c *cmdBackupAttach) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "attach MACHINE[@POINT]", Short: "Give a running VM the disks of a restore point, to copy files from", Args: cobra.ExactArgs(1),
		Long: `Plugs the disks of a restore point, by default the latest, into a running VM. The guest mounts them
like any other disk. What it writes to them is discarded, and the restore point stays unchanged.

The disks are detached by backup detach, after the time of --for, and when the VM is restarted,
migrated, saved or given a checkpoint.`,
		Example: `  clusterctl backup attach vWS08-SQL01
  clusterctl backup attach vWS08-SQL01@20261224-220004-17 --disk disk1.raw --to helper --for 1h`,
		RunE: c.app.long(c.run),
	}
	c.point.add(c.app, cmd)
	f := cmd.Flags()
	f.StringVar(&c.req.Machine, "to", "", "running `VM` that gets the disks (default: the VM of the restore point)")
	f.StringArrayVar(&c.req.Disks, "disk", nil, "attach only this `disk`; can be repeated")
	f.StringVar(&c.req.Bus, "controller", "", "`controller` for the disks: usb or scsi (default: usb for Windows, otherwise scsi)")
	f.DurationVar(&c.limit, "for", 0, "`time` after which the disks are detached (default 8h)")
	complete(cmd, "to", c.app.names(machineNames))
	complete(cmd, "disk", cobra.NoFileCompletions)
	complete(cmd, "controller", cobra.FixedCompletions(wordLists["controller"].words, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdBackupAttach) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	c.req.Point, c.req.ForMs = c.point.of(args[0]), c.limit.Milliseconds()
	if c.req.Key, err = c.point.key(); err != nil {
		return err
	}
	res, err := cl.Cluster.BackupAttach(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	m := res.Msg
	c.app.printf("%s has %s of %s on %s, until %s.\nWhen you have the files, unmount them, and run: clusterctl backup detach %s\n",
		clean(m.Machine), clean(list(m.Disks)), pointName(m.Point), clean(m.Bus), c.app.minute(m.UntilMs), clean(shell.Quote(m.Machine)))
	return nil
}

type cmdBackupDetach struct{ app *app }

func (c *cmdBackupDetach) command() *cobra.Command {
	return &cobra.Command{
		Use: "detach MACHINE", Short: "Remove the attached disks of restore points from a VM", Args: cobra.ExactArgs(1),
		Long:              "Removes the disks that backup attach has given to a VM. Unmount them in the guest first.",
		Example:           "  clusterctl backup detach vWS08-SQL01",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.long(c.run),
	}
}

func (c *cmdBackupDetach) run(ctx context.Context, cl *client.Client, args []string) error {
	cancelled := []uint64{}
	for tick := time.Tick(copyPollInterval); ; {
		res, err := cl.Cluster.TaskList(ctx, connect.NewRequest(&apipb.TaskListRequest{Machine: args[0]}))
		if err != nil {
			return err
		}
		open := false
		for _, t := range res.Msg.Tasks {
			if t.Operation != "attach" || t.EndedMs != 0 {
				continue
			}
			open = true
			if t.CancelledBy == "" {
				if _, err := cl.Cluster.TaskCancel(ctx, connect.NewRequest(&apipb.TaskRequest{Id: t.Id})); err != nil {
					return err
				}
			}
			if !slices.Contains(cancelled, t.Id) {
				cancelled = append(cancelled, t.Id)
			}
		}
		if !open {
			break
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
	switch {
	case len(cancelled) == 0:
		return &statusError{client.ExitRefused, fmt.Sprintf("%s has no attached disks: see `clusterctl task list`", clean(args[0]))}
	case c.app.asJSON():
		return c.app.printJSON(map[string][]uint64{"tasks": cancelled})
	}
	c.app.printf("%s no longer has disks of a restore point.\n", clean(args[0]))
	return nil
}
