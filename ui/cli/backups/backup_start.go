package backups

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdBackupUnlock struct {
	app   *kit.App
	point pointChoice
}

func (c *cmdBackupUnlock) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "unlock MACHINE", Short: "Give the key again to a VM that runs from an encrypted restore point", Args: cobra.ExactArgs(1),
		Long: `After backup restore --start, only the VM's node has the key, in its memory. If the VM fails over
before its disks are copied, it pauses until its new node gets the key.`,
		Example:           "  clusterctl backup unlock vWS08-SQL01 --key-file key.txt",
		ValidArgsFunction: kit.FirstArgOnly(c.app.CompleteFromStatus(kit.VMNames)),
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.point.keyFile, "key-file", "", "`file` with the private key")
	kit.Must(cmd.MarkFlagRequired("key-file"))
	return cmd
}

func (c *cmdBackupUnlock) run(ctx context.Context, cl *client.Client, args []string) error {
	key, err := c.point.key()
	if err != nil {
		return err
	}
	res, err := cl.Cluster.BackupUnlock(ctx, connect.NewRequest(&apipb.BackupUnlockRequest{Machine: args[0], Key: key}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The node of %s has the key. If it is the right one, the copy continues: see `clusterctl task list`.\n",
		kit.Sanitize(args[0]))
	return nil
}
