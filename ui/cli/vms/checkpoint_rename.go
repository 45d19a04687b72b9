package vms

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdCheckpointRename struct{ app *kit.App }

func (c *cmdCheckpointRename) Command() *cobra.Command {
	return &cobra.Command{
		Use: "rename MACHINE CHECKPOINT NEW_NAME", Short: "Give a checkpoint another name", Args: cobra.ExactArgs(3),
		Long:              "Gives a checkpoint another name. The VM can keep running.",
		Example:           "  clusterctl checkpoint rename vWS08-SQL01 checkpoint-1 before-update",
		ValidArgsFunction: completeCheckpoints(c.app),
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdCheckpointRename) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &apipb.CheckpointRenameRequest{Name: args[0], Checkpoint: args[1], NewName: args[2]}
	res, err := cl.Removals.CheckpointRename(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The checkpoint %s is now named %s.\n", kit.Sanitize(res.Msg.Checkpoint), kit.Sanitize(res.Msg.NewName))
	return nil
}
