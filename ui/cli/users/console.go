package users

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// ConsoleCommand returns `clusterctl console`, which groups the commands for the web console.
func ConsoleCommand(a *kit.App) *cobra.Command {
	return kit.Noun("console", "Sign in to the web console, and manage its certificate",
		`Every node serves the web console, which shows problems and lets you manage VMs, nodes and
storage. As with clusterctl, a user's role determines which actions are allowed.`,
		"  clusterctl console login",
		&cmdConsoleLogin{a}, nounCertificate{a})
}

type cmdConsoleLogin struct{ app *kit.App }

func (c *cmdConsoleLogin) Command() *cobra.Command {
	return &cobra.Command{
		Use: "login", Short: "Print the address of the web console and a code to sign in", Args: cobra.NoArgs,
		Long: `Prints the URL of the web console and a code that signs you in as the user who runs this command.
The code can be used once, within five minutes, on any node. A session lasts 12 hours, or until
it is idle or the user is revoked.

On a server that is in no cluster, it prints a claim code instead, which is valid for an hour. Its
holder can set up a cluster in this server's console, or add this server to one.`,
		Example: "  clusterctl console login\n  clusterctl --cluster ws08r2-cl01 console login",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdConsoleLogin) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConsoleLogin(ctx, connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	if err != nil {
		return err
	}
	m := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.DetailJSON(m))
	}
	c.app.Printf("Open %s and enter the code %s\n\nThe code can be used once, until %s.\n", m.Url, m.Code, c.app.FormatTimestamp(m.UntilMs))
	if m.Claim {
		c.app.Printf("It is this server's claim code: it sets up a cluster here, or adds this server in another one's console.\n")
	}
	if m.Fingerprint != "" {
		c.app.Printf("The browser does not know the certificate yet. Accept it if its SHA-256 fingerprint is\n%s\n", m.Fingerprint)
	}
	if len(m.Nodes) > 0 {
		c.app.Printf("If this address does not respond, use %s.\n", strings.Join(m.Nodes, " or "))
	}
	return nil
}
