package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// versionCommand returns `clusterctl version`.
func versionCommand(a *kit.App) *cobra.Command { return (&cmdVersion{app: a}).Command() }

// cmdVersion shows versions.
type cmdVersion struct{ app *kit.App }

func (c *cmdVersion) Command() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the versions of clusterctl and of this node's clusterd", Args: cobra.NoArgs,
		Long: `Shows the version of clusterctl, and of clusterd on this node if it answers. All nodes of a
cluster should run the same version.`,
		Example: "  clusterctl version\n  clusterctl version -o json",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdVersion) run(ctx context.Context, cl *client.Client, _ []string) error {
	server := ""
	res, err := cl.Cluster.Version(ctx, connect.NewRequest(&apipb.VersionRequest{}))
	if err == nil {
		server = res.Msg.Version
	} else {
		_, text := client.Explain(err)
		c.app.PrintError(text)
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"clusterctl": client.Version(), "clusterd": server})
	}
	kit.PrintPairs(c.app.Out, kit.Row("clusterctl", client.Version()), kit.Row("clusterd", server))
	return nil
}
