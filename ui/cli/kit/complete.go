package kit

import (
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// completeTimeout limits how long shell completion may wait for clusterd.
const completeTimeout = time.Second

// CompleteFlag sets the completion of a flag's value.
func CompleteFlag(cmd *cobra.Command, flag string, f cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, f); err != nil {
		panic(err) // the flag does not exist: a bug in this program
	}
}

// CompleteFromStatus completes a word with names from the cluster's status.
func (a *App) CompleteFromStatus(of func(*apipb.StatusResponse) []string) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, c *client.Client) ([]string, error) {
		res, err := c.Cluster.Status(ctx, connect.NewRequest(&apipb.StatusRequest{}))
		if err != nil {
			return nil, err
		}
		return of(res.Msg), nil
	})
}

// CompleteFromCluster completes a word with names that ask fetches from the cluster. found and failed are the
// shell directives for success and failure.
func (a *App) CompleteFromCluster(
	found, failed cobra.ShellCompDirective, ask func(context.Context, *client.Client) ([]string, error),
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		ctx := cmd.Context()
		if ctx == nil {
			ctx = context.Background()
		}
		ctx, cancel := context.WithTimeout(ctx, completeTimeout)
		defer cancel()
		c, err := a.connect()
		if err != nil {
			return nil, failed
		}
		defer c.Close()
		out, err := ask(ctx, c)
		if err != nil {
			return nil, failed
		}
		return out, found
	}
}

// FirstArgOnly restricts a completion function to the first argument.
func FirstArgOnly(f cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return f(cmd, args, word)
	}
}
