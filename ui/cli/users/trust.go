package users

import (
	"context"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// TrustCommand returns `clusterctl trust`, which groups the commands for the cluster's certificates.
func TrustCommand(a *kit.App) *cobra.Command {
	return kit.Noun("trust", "Show and replace the cluster's certificate authority",
		"Nodes and administrators authenticate with certificates that the cluster's own certificate\nauthority (CA) signs.",
		"  clusterctl trust show\n  clusterctl trust rotate",
		&cmdTrustShow{a}, &cmdTrustRotate{app: a})
}

type cmdTrustShow struct{ app *kit.App }

func (c *cmdTrustShow) Command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the certificate authority, and which nodes have its key", Args: cobra.NoArgs,
		Long: `Shows the valid certificate authorities, which of them signed the certificate of each node, and
which nodes have the CA's key: two, so that one of them may be lost.`,
		Example: "  clusterctl trust show",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdTrustShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.TrustShow(ctx, connect.NewRequest(&apipb.TrustShowRequest{}))
	if err != nil {
		return err
	}
	t := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(t))
	}
	authorities := kit.Grid{Head: kit.Row("Authority", "Fingerprint", "Since", "Used by nodes")}
	for _, a := range t.Authorities {
		authorities.Rows = append(authorities.Rows, table.Row{a.Id, a.Fingerprint, c.app.FormatTimestamp(a.SinceMs), kit.YesNo(a.Shown)})
	}
	c.app.PrintGrid(authorities)
	c.app.Printf("\n")
	nodes := kit.Grid{Head: kit.Row("Node", "Certificate from", "Has the key", "Problem")}
	for _, n := range t.Nodes {
		nodes.Rows = append(nodes.Rows, kit.Row(n.Name, n.Shows, kit.YesNo(n.Signs), n.Fault))
	}
	c.app.PrintGrid(nodes)
	if t.Everywhere {
		c.app.Printf("\nEvery node has the CA's key, and so do all removed nodes: run `clusterctl trust rotate`.\n")
	}
	for _, w := range t.Waits {
		c.app.Printf("\nThe replacement of the CA is waiting: %s\n", kit.Sanitize(w))
	}
	return nil
}

type cmdTrustRotate struct {
	app *kit.App
	req apipb.TrustRotateRequest
}

func (c *cmdTrustRotate) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate", Short: "Replace the certificate authority and all certificates without downtime", Args: cobra.NoArgs,
		Long: `Creates a new certificate authority (CA), gives every node a new certificate, and revokes the old
CA when all nodes use the new certificates. Until then both CAs are valid, and VMs are not
affected. All nodes must be up. If the command is interrupted or a node does not switch, both stay
valid: run it again.

Administrators' certificates become invalid with the old CA: run clusterctl config export again
for each administrator. To have time for that, run this command first with --prepare, which stops
while both CAs are valid, and later without, which revokes the old CA.

Run this as the last step of an upgrade from a version that gave the CA's key to every node, and
whenever the key may have been disclosed. Run it as root on a node.`,
		Example: "  clusterctl trust rotate\n  clusterctl trust rotate --prepare",
		RunE:    c.app.LongRunning(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Prepare, "prepare", false, "stop while old and new certificates are both valid")
	return cmd
}

func (c *cmdTrustRotate) run(ctx context.Context, cl *client.Client, _ []string) error {
	stream, err := cl.Cluster.TrustRotate(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return c.app.PrintSteps(stream)
}
