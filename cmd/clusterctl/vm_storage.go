package main

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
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

Files outside the VM's directory are not moved. If a VM that is off is started during the copy, it
starts on the old volume and the move is cancelled.`,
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
	defer func() { _ = stream.Close() }()
	line := c.app.live(c.app.out)
	defer line.clear()
	for stream.Receive() {
		u := stream.Msg()
		switch {
		case c.app.asJSON():
			if err := c.app.lineJSON(message(u)); err != nil {
				return err
			}
		case !u.Done:
			line.update(u.Phase, storageText(u))
		}
		if u.Done {
			line.clear()
			return c.ended(u)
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
			c.app.printf("%s stays on %s.\n", clean(u.Name), clean(u.From))
		}
		return nil
	case !u.Moved:
		return &statusError{client.ExitFailed, clean(fmt.Sprintf("%s stays on %s: %s", u.Name, u.From, u.Reason))}
	case !c.app.asJSON():
		c.app.printf("%s is now on %s (before: %s).\n", clean(u.Name), clean(u.To), clean(u.From))
	}
	return nil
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
