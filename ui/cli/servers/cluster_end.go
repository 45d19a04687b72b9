package servers

import (
	"bufio"
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdClusterRename struct{ app *kit.App }

func (c *cmdClusterRename) Command() *cobra.Command {
	return &cobra.Command{
		Use: "rename NAME", Short: "Rename the cluster", Args: cobra.ExactArgs(1),
		Long: `Renames the cluster without any interruption. Access files on other computers keep working, even
under the old name.`,
		Example: "  clusterctl cluster rename ws25-cl01",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			if _, err := cl.Cluster.ClusterSet(ctx, connect.NewRequest(&apipb.ClusterSetRequest{Name: args[0]})); err != nil {
				return err
			}
			s, err := c.app.FetchStatus(ctx, cl)
			if err != nil {
				return err
			}
			return printCluster(c.app, s)
		}),
	}
}

type cmdClusterDestroy struct {
	app  *kit.App
	name string
}

func (c *cmdClusterDestroy) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "destroy", Short: "Destroy the cluster, but keep the data on its volumes", Args: cobra.NoArgs,
		Long: `Removes all groups, volumes and nodes, after which the cluster no longer exists. The servers can
be added to other clusters. The volumes keep all data: csv add DISK --keep --force adds a volume
to another cluster, and create --force reuses the witness LUN. All VMs and groups must be off, and
all nodes up.

The command asks you to type the cluster's name. Run it as root on a node.`,
		Example: "  clusterctl cluster backup last.backup && clusterctl cluster destroy",
		RunE:    c.app.LongRunning(c.run),
	}
	cmd.Flags().StringVar(&c.name, "cluster-name", "", "`name` of the cluster, to confirm without a prompt")
	kit.CompleteFlag(cmd, "cluster-name", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdClusterDestroy) run(ctx context.Context, cl *client.Client, _ []string) error {
	if c.name == "" {
		c.app.Printf("Type the cluster's name to destroy it: ")
		line, _ := bufio.NewReader(c.app.In).ReadString('\n')
		if c.name = strings.TrimSpace(line); c.name == "" {
			return kit.UsageError("nothing was typed, so nothing was done: in scripts, confirm with --cluster-name")
		}
	}
	stream, err := cl.Cluster.ClusterDestroy(ctx, connect.NewRequest(&apipb.ClusterDestroyRequest{Name: c.name}))
	if err != nil {
		return err
	}
	return c.app.PrintSteps(stream)
}
