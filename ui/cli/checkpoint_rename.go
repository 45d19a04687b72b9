package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

type cmdCheckpointRename struct{ app *app }

func (c *cmdCheckpointRename) command() *cobra.Command {
	return &cobra.Command{
		Use: "rename MACHINE CHECKPOINT NEW_NAME", Short: "Give a checkpoint another name", Args: cobra.ExactArgs(3),
		Long:              "Gives a checkpoint another name. The VM can keep running.",
		Example:           "  clusterctl checkpoint rename vWS08-SQL01 checkpoint-1 before-update",
		ValidArgsFunction: c.app.checkpointNames(),
		RunE:              c.app.once(c.run),
	}
}

func (c *cmdCheckpointRename) run(ctx context.Context, cl *client.Client, args []string) error {
	r := &apipb.CheckpointRenameRequest{Name: args[0], Checkpoint: args[1], NewName: args[2]}
	res, err := cl.Removals.CheckpointRename(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	c.app.printf("The checkpoint %s is now named %s.\n", clean(res.Msg.Checkpoint), clean(res.Msg.NewName))
	return nil
}
