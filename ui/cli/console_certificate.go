package cli

import (
	"context"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/bounded"
	"quorate/internal/webcert"
)

// nounCertificate groups the commands for the certificate of the web console.
type nounCertificate struct{ app *app }

func (n nounCertificate) command() *cobra.Command {
	return noun("certificate", "Manage the certificate of the web console",
		`Every node shows the installed certificate for the names in it, and the cluster's own at any other
address. A certificate that browsers would not accept is refused. Only root on a node, or an owner,
can change it.`,
		"  clusterctl console certificate set console.pfx --password-file password.txt",
		&cmdCertificateShow{n.app}, &cmdCertificateSet{app: n.app}, &cmdCertificateRequest{n.app}, &cmdCertificateOrder{app: n.app},
		&cmdCertificateRemove{n.app})
}

func (a *app) printCertificate(res *connect.Response[apipb.ConsoleCertificateInfo], err error) error {
	if err != nil {
		return err
	}
	c := res.Msg
	if a.asJSON() {
		return a.printJSON(message(c))
	}
	if len(c.Names) == 0 {
		a.printf("No certificate is installed.\n")
	} else {
		printPairs(a.out, row("Names", list(c.Names)), row("Issuer", c.Issuer), row("Valid until", a.moment(c.UntilMs)),
			row("SHA-256", c.Fingerprint), row("Renewed at", c.AcmeDirectory), row("Problem", c.RenewalFault))
	}
	if c.Request != "" {
		a.printf("\nThis signing request for %s waits for its certificate:\n%s", clean(list(c.RequestNames)), c.Request)
	}
	return nil
}

type cmdCertificateShow struct{ app *app }

func (c *cmdCertificateShow) command() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show the certificate and the signing request", Args: cobra.NoArgs,
		Long:    "Shows the installed certificate, and the signing request that waits for one.",
		Example: "  clusterctl console certificate show",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			return c.app.printCertificate(cl.Certificates.ConsoleCertificateShow(ctx, connect.NewRequest(&apipb.ConsoleCertificateShowRequest{})))
		}),
	}
}

type cmdCertificateSet struct {
	app          *app
	passwordFile string
}

func (c *cmdCertificateSet) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set FILE...", Short: "Install a certificate", Args: cobra.MinimumNArgs(1),
		Long: `Installs a certificate on all nodes. Give a PFX file, or the certificate, its chain and its key in
any order, as PEM, DER or PKCS #7. After a signing request, no key is needed.`,
		Example: "  clusterctl console certificate set console.pfx --password-file password.txt\n" +
			"  clusterctl console certificate set certnew.p7b",
		RunE: c.app.once(c.run),
	}
	cmd.Flags().StringVar(&c.passwordFile, "password-file", "", "`file` with the password of the PFX file or the key, or - for standard input")
	return cmd
}

func (c *cmdCertificateSet) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	req := &apipb.ConsoleCertificateSetRequest{}
	if req.Password, err = secretIn(c.passwordFile, c.app.in); err != nil {
		return err
	}
	for _, path := range args {
		file, err := bounded.ReadFile(path, webcert.MaxFile)
		if err != nil {
			return err
		}
		req.Files = append(req.Files, file)
	}
	return c.app.printCertificate(cl.Certificates.ConsoleCertificateSet(ctx, connect.NewRequest(req)))
}

type cmdCertificateRequest struct{ app *app }

func (c *cmdCertificateRequest) command() *cobra.Command {
	return &cobra.Command{
		Use: "request NAME...", Short: "Make a key, and print a signing request for it", Args: cobra.MinimumNArgs(1),
		Long: `Prints a signing request for the DNS names and addresses under which people open the console. The key
stays in the cluster. Give the request to your CA, and install its response with certificate set.
A new request replaces the one before.`,
		Example:           "  clusterctl console certificate request cluster.corp.example > console.req",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Certificates.ConsoleCertificateRequest(ctx, connect.NewRequest(&apipb.ConsoleCertificateRequestRequest{Names: args}))
			if err != nil || c.app.asJSON() {
				return c.app.printCertificate(res, err)
			}
			c.app.printf("%s", res.Msg.Request)
			return nil
		}),
	}
}

type cmdCertificateOrder struct {
	app    *app
	req    apipb.ConsoleCertificateOrderRequest
	caFile string
}

func (c *cmdCertificateOrder) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "order NAME... --directory URL", Short: "Get a certificate by ACME, and keep it renewed", Args: cobra.MinimumNArgs(1),
		Long: `Orders a certificate from an ACME server, and agrees to its terms of service. That server must reach
port 80 of a node under each name. The leader renews the certificate in the last third of its life.`,
		Example:           "  clusterctl console certificate order cluster.corp.example --directory https://ca.corp.example/acme/directory",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.once(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.Directory, "directory", "", "`URL` of the ACME server's directory")
	f.StringVar(&c.req.Contact, "contact", "", "e-mail `address` for the CA")
	f.StringVar(&c.caFile, "ca-file", "", "`file` with the CA certificate of the ACME server (default: the CAs of the system)")
	complete(cmd, "directory", cobra.NoFileCompletions)
	complete(cmd, "contact", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdCertificateOrder) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	if c.req.Directory == "" {
		return usage("name the ACME server with --directory")
	}
	c.req.Names = args
	if c.caFile != "" {
		if c.req.Ca, err = readCertificates("--ca-file", c.caFile); err != nil {
			return err
		}
	}
	return c.app.printCertificate(cl.Certificates.ConsoleCertificateOrder(ctx, connect.NewRequest(&c.req)))
}

type cmdCertificateRemove struct{ app *app }

func (c *cmdCertificateRemove) command() *cobra.Command {
	return &cobra.Command{
		Use: "remove", Short: "Remove the certificate and the signing request", Args: cobra.NoArgs,
		Long:    "Removes the installed certificate and the signing request. The console then shows the cluster's own\ncertificate.",
		Example: "  clusterctl console certificate remove",
		RunE: c.app.once(func(ctx context.Context, cl *client.Client, _ []string) error {
			request := connect.NewRequest(&apipb.ConsoleCertificateRemoveRequest{})
			return c.app.printCertificate(cl.Certificates.ConsoleCertificateRemove(ctx, request))
		}),
	}
}
