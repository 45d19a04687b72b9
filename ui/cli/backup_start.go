package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// addEarlyStartFlags adds the flags of the commands that run a VM while its disks are copied.
func addEarlyStartFlags(cmd *cobra.Command, how *apipb.EarlyStart) {
	cmd.Flags().Var(rate{(*size)(&how.Bandwidth)}, "bandwidth", "limit for the copy while the VM runs, in `bytes` per second, as in 100MiB")
	cmd.Flags().BoolVar(&how.NoWait, "no-wait", false, "return when the VM runs, before its disks are copied")
	complete(cmd, "bandwidth", cobra.NoFileCompletions)
}

type cmdBackupUnlock struct {
	app   *app
	point pointChoice
}

func (c *cmdBackupUnlock) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "unlock MACHINE", Short: "Give the key again to a VM that runs from an encrypted restore point", Args: cobra.ExactArgs(1),
		Long: `After backup restore --start, only the VM's node has the key, in its memory. If the VM fails over
before its disks are copied, it pauses until its new node gets the key.`,
		Example:           "  clusterctl backup unlock vWS08-SQL01 --key-file key.txt",
		ValidArgsFunction: firstArgOnly(c.app.names(machineNames)),
		RunE:              c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.point.keyFile, "key-file", "", "`file` with the private key")
	must(cmd.MarkFlagRequired("key-file"))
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
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("The node of %s has the key. If it is the right one, the copy continues: see `clusterctl task list`.\n", clean(args[0]))
	return nil
}
