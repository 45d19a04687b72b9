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

type cmdQuorumForce struct {
	app  *kit.App
	name string
}

func (c *cmdQuorumForce) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "force", Short: "Restore quorum from this node's database after a disaster", Args: cobra.NoArgs,
		Long: `Use this if too few nodes are left for quorum. It declares this node's copy of the cluster's
database to be the valid one. It first shows what may be lost, and asks you to type the cluster's
name. Nodes that were cut off discard their own copy when they return. Run it on the node with
the newest data. If missing nodes might still be running, switch them off first.`,
		Example: "  clusterctl quorum force",
		RunE:    c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.name, "cluster-name", "", "`name` of the cluster, to confirm without a prompt")
	kit.CompleteFlag(cmd, "cluster-name", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdQuorumForce) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.QuorumForce(ctx, connect.NewRequest(&apipb.QuorumForceRequest{}))
	if err != nil {
		return err
	}
	if !c.app.WantsJSON() {
		for _, w := range res.Msg.Warnings {
			c.app.Printf("- %s\n", kit.Sanitize(w))
		}
	}
	name := c.name
	if name == "" {
		c.app.Printf("\nType the cluster's name to continue: ")
		line, err := bufio.NewReader(c.app.In).ReadString('\n')
		if name = strings.TrimSpace(line); name == "" || err != nil && name != res.Msg.ClusterName {
			return kit.UsageError("nothing was typed, so nothing was done: in scripts, confirm with --cluster-name")
		}
	}
	if res, err = cl.Cluster.QuorumForce(ctx, connect.NewRequest(&apipb.QuorumForceRequest{ClusterName: name})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("\nQuorum was forced. Check `clusterctl status` and `clusterctl quorum show`.\n")
	return nil
}
