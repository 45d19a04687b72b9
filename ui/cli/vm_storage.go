package cli

import (
	"context"
	"fmt"
	"path"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
)

// cmdVMMoveStorage moves a VM's directory to another volume.
type cmdVMMoveStorage struct {
	app       *app
	req       apipb.VmMoveStorageRequest
	bandwidth size
}

func (c *cmdVMMoveStorage) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move-storage NAME", Short: "Move a VM to another shared volume", Args: cobra.ExactArgs(1),
		Long: `Moves a VM's directory with its disks to another shared volume, and shows the progress. The VM can
keep running; meanwhile its writes go to both volumes. When the copy is complete, the VM uses the
new volume and the old directory is deleted. If the move fails, the VM stays on the old volume.
Interrupting this command does not stop the move; use --cancel.

Files outside the VM's directory are not moved. The command names such disks, which clusterctl vm
disk move moves. If a VM that is off is started during the copy, it starts on the old volume and the
move is cancelled. A template, or a VM that is not highly available, moves only as long as this
command runs.`,
		Example: `  clusterctl vm move-storage vWS08-SQL01 --to Volume2
  clusterctl vm move-storage vWS08-SQL01 --to Volume2 --bandwidth 100MiB
  clusterctl vm move-storage vWS08-SQL01 --cancel`,
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.To, "to", "", "target `volume`")
	f.Var(rate{&c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	f.BoolVar(&c.req.Cancel, "cancel", false, "cancel the VM's storage move")
	complete(cmd, "to", c.app.names(volumeNames))
	complete(cmd, "bandwidth", cobra.NoFileCompletions)
	cmd.RunE = c.app.long(c.run)
	return cmd
}

func (c *cmdVMMoveStorage) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.req.Cancel == (c.req.To != "") {
		return usage("name the volume with --to, or use --cancel")
	}
	c.req.Name, c.req.Bandwidth = args[0], uint64(c.bandwidth)
	stream, err := cl.Cluster.VmMoveStorage(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return c.app.followStorageMove(stream, c.ended)
}

// followStorageMove shows the progress of a move, and calls ended with the last update.
func (a *app) followStorageMove(stream *connect.ServerStreamForClient[apipb.StorageUpdate], ended func(*apipb.StorageUpdate) error) error {
	defer func() { _ = stream.Close() }()
	line := a.live(a.out)
	defer line.clear()
	for stream.Receive() {
		u := stream.Msg()
		switch {
		case a.asJSON():
			if err := a.lineJSON(message(u)); err != nil {
				return err
			}
		case !u.Done:
			line.update(u.Phase, storageText(u))
		}
		if u.Done {
			line.clear()
			return ended(u)
		}
	}
	line.clear()
	if err := stream.Err(); err != nil {
		return err
	}
	return checkComplete(false)
}

func (c *cmdVMMoveStorage) ended(u *apipb.StorageUpdate) error {
	switch {
	case c.req.Cancel && !u.Moved:
		if !c.app.asJSON() {
			c.app.printf("%s stays on %s.\n", movedPart(u), clean(u.From))
		}
		return nil
	case !u.Moved:
		return &statusError{client.ExitFailed, clean(fmt.Sprintf("%s stays on %s: %s", u.Name, u.From, u.Reason))}
	case c.app.asJSON():
	case len(u.DisksElsewhere) == 0:
		c.app.printf("%s is now on %s (before: %s).\n", movedPart(u), clean(u.To), clean(u.From))
	default:
		c.app.printf("The directory of %s is now on %s (before: %s).\n", clean(u.Name), clean(u.To), clean(u.From))
		for _, disk := range u.DisksElsewhere {
			command := fmt.Sprintf("clusterctl vm disk move %s %s --to %s", shell.Quote(u.Name), shell.Quote(path.Base(disk)), shell.Quote(u.To))
			c.app.printf("Its disk %s was not moved. To move it: %s\n", clean(disk), clean(command))
		}
	}
	return nil
}

// movedPart names the VM or the disk of an update, at the beginning of a sentence.
func movedPart(u *apipb.StorageUpdate) string {
	if u.Disk == "" {
		return clean(u.Name)
	}
	return clean(fmt.Sprintf("The disk %s of %s", path.Base(u.Disk), u.Name))
}

// cmdVMDiskMove moves one disk of a VM to another volume.
type cmdVMDiskMove struct {
	app       *app
	req       apipb.VmDiskMoveRequest
	bandwidth size
}

func (c *cmdVMDiskMove) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move NAME DISK --to VOLUME", Short: "Move one disk of a VM to another volume", Args: cobra.ExactArgs(2),
		Long: `Moves one disk to another volume, and shows the progress. The VM can keep running, unless it has
checkpoints. On the VM's own volume, the disk goes into the VM's directory. If the move fails, the
disk stays where it was. To cancel the move, use clusterctl vm move-storage --cancel.`,
		Example:           "  clusterctl vm disk move db1 disk1.raw --to Volume2",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		PreRunE: func(*cobra.Command, []string) error {
			if c.req.To == "" {
				return usage("name the target volume with --to")
			}
			return nil
		},
		RunE: c.app.long(c.run),
	}
	cmd.Flags().StringVar(&c.req.To, "to", "", "target `volume`")
	cmd.Flags().Var(rate{&c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	complete(cmd, "to", c.app.names(volumeNames))
	complete(cmd, "bandwidth", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdVMDiskMove) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name, c.req.Disk, c.req.Bandwidth = args[0], args[1], uint64(c.bandwidth)
	stream, err := cl.Removals.VmDiskMove(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return c.app.followStorageMove(stream, func(u *apipb.StorageUpdate) error {
		if !u.Moved {
			return &statusError{client.ExitFailed, clean(fmt.Sprintf("the disk %s stays on %s: %s", c.req.Disk, u.From, u.Reason))}
		}
		if !c.app.asJSON() {
			c.app.printf("%s is now on %s (before: %s).\n", movedPart(u), clean(u.To), clean(u.From))
		}
		return nil
	})
}

func storageText(u *apipb.StorageUpdate) string {
	text := fmt.Sprintf("%-8s", u.Phase)
	switch {
	case u.Total > 0:
		text += fmt.Sprintf("  %s of %s", formatSize(u.Copied), formatSize(u.Total))
	case u.Copied > 0:
		text += fmt.Sprintf("  %s", formatSize(u.Copied))
	}
	return text
}
