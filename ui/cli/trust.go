package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounTrust{a} }) }

// nounTrust groups the commands for the cluster's certificates.
type nounTrust struct{ app *app }

func (n nounTrust) command() *cobra.Command {
	return noun("trust", "Show and replace the cluster's certificate authority",
		"Nodes and administrators authenticate with certificates that the cluster's own certificate\nauthority (CA) signs.",
		"  clusterctl trust show\n  clusterctl trust rotate",
		&cmdTrustShow{n.app}, &cmdTrustRotate{app: n.app})
}

type cmdTrustShow struct{ app *app }

func (c *cmdTrustShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the certificate authority, and which nodes have its key", Args: cobra.NoArgs,
		Long: `Shows the valid certificate authorities, which of them signed the certificate of each node, and
which nodes have the CA's key: two, so that one of them may be lost.`,
		Example: "  clusterctl trust show",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdTrustShow) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.TrustShow(ctx, connect.NewRequest(&apipb.TrustShowRequest{}))
	if err != nil {
		return err
	}
	t := res.Msg
	if c.app.asJSON() {
		return c.app.printJSON(message(t))
	}
	authorities := grid{head: row("Authority", "Fingerprint", "Since", "Used by nodes")}
	for _, a := range t.Authorities {
		authorities.rows = append(authorities.rows, table.Row{a.Id, a.Fingerprint, c.app.moment(a.SinceMs), yesNo(a.Shown)})
	}
	c.app.grid(authorities)
	c.app.printf("\n")
	nodes := grid{head: row("Node", "Certificate from", "Has the key", "Problem")}
	for _, n := range t.Nodes {
		nodes.rows = append(nodes.rows, row(n.Name, n.Shows, yesNo(n.Signs), n.Fault))
	}
	c.app.grid(nodes)
	if t.Everywhere {
		c.app.printf("\nEvery node has the CA's key, and so do all removed nodes: run `clusterctl trust rotate`.\n")
	}
	for _, w := range t.Waits {
		c.app.printf("\nThe replacement of the CA is waiting: %s\n", clean(w))
	}
	return nil
}

type cmdTrustRotate struct {
	app *app
	req apipb.TrustRotateRequest
}

func (c *cmdTrustRotate) command() *cobra.Command {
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
		RunE:    c.app.long(c.run),
	}
	cmd.Flags().BoolVar(&c.req.Prepare, "prepare", false, "stop while old and new certificates are both valid")
	return cmd
}

func (c *cmdTrustRotate) run(ctx context.Context, cl *client.Client, _ []string) error {
	stream, err := cl.Cluster.TrustRotate(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return c.app.progress(stream)
}
