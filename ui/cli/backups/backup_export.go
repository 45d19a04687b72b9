package backups

import (
	"github.com/spf13/cobra"

	"quorate/ui/cli/kit"
)

type cmdBackupExport struct {
	app    *kit.App
	point  pointChoice
	socket string
	since  []string
}

func (c *cmdBackupExport) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export MACHINE[@POINT]", Short: "Serve a restore point over NBD to another backup program", Args: cobra.ExactArgs(1),
		Long: `Serves the disks of a restore point (by default the latest) read-only over NBD on a unix socket,
until you press Ctrl-C. With --changed-since, the meta context qemu:dirty-bitmap:POINT reports the
blocks that differ from that earlier restore point.

Run this command as root on a computer that can access the target's directory. Only your user can
open the socket.`,
		Example: "  clusterctl backup export vWS08-SQL01 --listen /run/sql.sock --changed-since 20261224-220004-17",
		RunE:    c.app.LongRunning(c.run),
	}
	c.point.add(c.app, cmd)
	cmd.Flags().StringVar(&c.socket, "listen", "", "`path` of the socket to create")
	cmd.Flags().StringSliceVar(&c.since, "changed-since", nil, "earlier restore `points` to compare with")
	kit.CompleteFlag(cmd, "changed-since", cobra.NoFileCompletions)
	kit.Must(cmd.MarkFlagRequired("listen"))
	return cmd
}
