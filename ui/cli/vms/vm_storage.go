package vms

import (
	"context"
	"fmt"
	"path"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/shell"
	"quorate/ui/cli/kit"
)

// cmdVMMoveStorage moves a VM's directory to another volume.
type cmdVMMoveStorage struct {
	app       *kit.App
	req       apipb.VmMoveStorageRequest
	bandwidth kit.SizeValue
}

func (c *cmdVMMoveStorage) Command() *cobra.Command {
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
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.To, "to", "", "target `volume`")
	f.Var(kit.RateValue{SizeValue: &c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	f.BoolVar(&c.req.Cancel, "cancel", false, "cancel the VM's storage move")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.VolumeNames))
	kit.CompleteFlag(cmd, "bandwidth", cobra.NoFileCompletions)
	cmd.RunE = c.app.LongRunning(c.run)
	return cmd
}

func (c *cmdVMMoveStorage) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.req.Cancel == (c.req.To != "") {
		return kit.UsageError("name the volume with --to, or use --cancel")
	}
	c.req.Name, c.req.Bandwidth = args[0], uint64(c.bandwidth)
	stream, err := cl.Cluster.VmMoveStorage(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return followStorageMove(c.app, stream, c.ended)
}

// followStorageMove shows the progress of a move, and calls ended with the last update.
func followStorageMove(
	a *kit.App, stream *connect.ServerStreamForClient[apipb.StorageUpdate], ended func(*apipb.StorageUpdate) error,
) error {
	defer func() { _ = stream.Close() }()
	line := a.NewProgressLine(a.Out)
	defer line.Clear()
	for stream.Receive() {
		u := stream.Msg()
		switch {
		case a.WantsJSON():
			if err := a.PrintJSONLine(kit.MessageJSON(u)); err != nil {
				return err
			}
		case !u.Done:
			line.Update(u.Phase, storageText(u))
		}
		if u.Done {
			line.Clear()
			return ended(u)
		}
	}
	line.Clear()
	if err := stream.Err(); err != nil {
		return err
	}
	return kit.CheckStreamComplete(false)
}

func (c *cmdVMMoveStorage) ended(u *apipb.StorageUpdate) error {
	switch {
	case c.req.Cancel && !u.Moved:
		if !c.app.WantsJSON() {
			c.app.Printf("%s stays on %s.\n", movedPart(u), kit.Sanitize(u.From))
		}
		return nil
	case !u.Moved:
		return kit.NewStatusError(client.ExitFailed, kit.Sanitize(fmt.Sprintf("%s stays on %s: %s", u.Name, u.From, u.Reason)))
	case c.app.WantsJSON():
	case len(u.DisksElsewhere) == 0:
		c.app.Printf("%s is now on %s (before: %s).\n", movedPart(u), kit.Sanitize(u.To), kit.Sanitize(u.From))
	default:
		c.app.Printf("The directory of %s is now on %s (before: %s).\n", kit.Sanitize(u.Name), kit.Sanitize(u.To), kit.Sanitize(u.From))
		for _, disk := range u.DisksElsewhere {
			command := fmt.Sprintf("clusterctl vm disk move %s %s --to %s", shell.Quote(u.Name), shell.Quote(path.Base(disk)), shell.Quote(u.To))
			c.app.Printf("Its disk %s was not moved. To move it: %s\n", kit.Sanitize(disk), kit.Sanitize(command))
		}
	}
	return nil
}

// movedPart names the VM or the disk of an update, at the beginning of a sentence.
func movedPart(u *apipb.StorageUpdate) string {
	if u.Disk == "" {
		return kit.Sanitize(u.Name)
	}
	return kit.Sanitize(fmt.Sprintf("The disk %s of %s", path.Base(u.Disk), u.Name))
}

// cmdVMDiskMove moves one disk of a VM to another volume.
type cmdVMDiskMove struct {
	app       *kit.App
	req       apipb.VmDiskMoveRequest
	bandwidth kit.SizeValue
}

func (c *cmdVMDiskMove) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move NAME DISK --to VOLUME", Short: "Move one disk of a VM to another volume", Args: cobra.ExactArgs(2),
		Long: `Moves one disk to another volume, and shows the progress. The VM can keep running, unless it has
checkpoints. On the VM's own volume, the disk goes into the VM's directory. If the move fails, the
disk stays where it was. To cancel the move, use clusterctl vm move-storage --cancel.`,
		Example:           "  clusterctl vm disk move db1 disk1.raw --to Volume2",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		PreRunE: func(*cobra.Command, []string) error {
			if c.req.To == "" {
				return kit.UsageError("name the target volume with --to")
			}
			return nil
		},
		RunE: c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.req.To, "to", "", "target `volume`")
	cmd.Flags().Var(kit.RateValue{SizeValue: &c.bandwidth}, "bandwidth", "bandwidth limit in `bytes` per second, as in 100MiB")
	kit.CompleteFlag(cmd, "to", c.app.CompleteFromStatus(kit.VolumeNames))
	kit.CompleteFlag(cmd, "bandwidth", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdVMDiskMove) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Name, c.req.Disk, c.req.Bandwidth = args[0], args[1], uint64(c.bandwidth)
	stream, err := cl.Removals.VmDiskMove(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return followStorageMove(c.app, stream, func(u *apipb.StorageUpdate) error {
		if !u.Moved {
			return kit.NewStatusError(client.ExitFailed, kit.Sanitize(fmt.Sprintf("the disk %s stays on %s: %s", c.req.Disk, u.From, u.Reason)))
		}
		if !c.app.WantsJSON() {
			c.app.Printf("%s is now on %s (before: %s).\n", movedPart(u), kit.Sanitize(u.To), kit.Sanitize(u.From))
		}
		return nil
	})
}

func storageText(u *apipb.StorageUpdate) string {
	text := fmt.Sprintf("%-8s", u.Phase)
	switch {
	case u.Total > 0:
		text += fmt.Sprintf("  %s of %s", kit.FormatSize(u.Copied), kit.FormatSize(u.Total))
	case u.Copied > 0:
		text += fmt.Sprintf("  %s", kit.FormatSize(u.Copied))
	}
	return text
}
