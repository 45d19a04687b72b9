package backups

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
	"quorate/ui/cli/kit"
)

type cmdBackupAttach struct {
	app   *kit.App
	point pointChoice
	req   apipb.BackupAttachRequest
	limit time.Duration
}

func (c *cmdBackupAttach) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "attach MACHINE[@POINT]", Short: "Give a running VM the disks of a restore point, to copy files from", Args: cobra.ExactArgs(1),
		Long: `Plugs the disks of a restore point, by default the latest, into a running VM. The guest mounts them
like any other disk. What it writes to them is discarded, and the restore point stays unchanged.

The disks are detached by backup detach, after the time of --for, and when the VM is restarted,
migrated, saved or given a checkpoint.`,
		Example: `  clusterctl backup attach vWS08-SQL01
  clusterctl backup attach vWS08-SQL01@20261224-220004-17 --disk disk1.raw --to helper --for 1h`,
		RunE: c.app.LongRunning(c.run),
	}
	c.point.add(c.app, cmd)
	f := cmd.Flags()
	f.StringVar(&c.req.Machine, "to", "", "running `VM` that gets the disks (default: the VM of the restore point)")
	f.StringArrayVar(&c.req.Disks, "disk", nil, "attach only this `disk`; can be repeated")
	f.StringVar(&c.req.Bus, "controller", "", "`controller` for the disks: usb or scsi (default: usb for Windows, otherwise scsi)")
	f.DurationVar(&c.limit, "for", 0, "`time` after which the disks are detached (default 8h)")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.VMNames))
	kit.CompleteFlag(cmd, "disk", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "controller", cobra.FixedCompletions(kit.WordLists["controller"].Words, cobra.ShellCompDirectiveNoFileComp))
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
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	m := res.Msg
	c.app.Printf("%s has %s of %s on %s, until %s.\nWhen you have the files, unmount them, and run: clusterctl backup detach %s\n",
		kit.Sanitize(m.Machine), kit.Sanitize(kit.CommaList(m.Disks)), pointName(m.Point), kit.Sanitize(m.Bus), c.app.FormatMinute(m.UntilMs),
		kit.Sanitize(shell.Quote(m.Machine)))
	return nil
}

type cmdBackupDetach struct{ app *kit.App }

func (c *cmdBackupDetach) Command() *cobra.Command {
	return &cobra.Command{
		Use: "detach MACHINE", Short: "Remove the attached disks of restore points from a VM", Args: cobra.ExactArgs(1),
		Long:              "Removes the disks that backup attach has given to a VM. Unmount them in the guest first.",
		Example:           "  clusterctl backup detach vWS08-SQL01",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.LongRunning(c.run),
	}
}

func (c *cmdBackupDetach) run(ctx context.Context, cl *client.Client, args []string) error {
	cancelled := []uint64{}
	for tick := time.Tick(kit.CopyPollInterval); ; {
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
		return kit.NewStatusError(client.ExitRefused, fmt.Sprintf("%s has no attached disks: see `clusterctl task list`", kit.Sanitize(args[0])))
	case c.app.WantsJSON():
		return c.app.PrintJSON(map[string][]uint64{"tasks": cancelled})
	}
	c.app.Printf("%s no longer has disks of a restore point.\n", kit.Sanitize(args[0]))
	return nil
}
