package observe

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
	"quorate/ui/cli/kit"
)

// nounSyslog groups the commands for the record's syslog server.
type nounSyslog struct{ app *kit.App }

func (n nounSyslog) Command() *cobra.Command {
	return kit.Noun("syslog", "Send the record to a syslog server",
		`Sends each entry of the record to a syslog server over TLS, as JSON. After an outage the server gets
what it has missed. clusterctl record show says whether it takes the entries.`,
		"  clusterctl record syslog set logs.example.com --ca-file ca.pem\n  clusterctl record syslog test",
		&cmdSyslogSet{app: n.app}, &cmdSyslogTest{n.app}, &cmdSyslogRemove{n.app})
}

func syslogRows(s *apipb.SyslogInfo) []table.Row {
	if s == nil {
		return []table.Row{kit.Row("Syslog server", "none")}
	}
	return []table.Row{
		kit.Row("Syslog server", s.Server), kit.Row("Verified by", cmp.Or(s.Fingerprint, s.Ca, "the CAs of the system")),
		kit.Row("Client certificate", cmp.Or(s.Client, "none")),
	}
}

type cmdSyslogSet struct {
	app                                    *kit.App
	caFile, fingerprint, certFile, keyFile string
	force                                  bool
}

func (c *cmdSyslogSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set [SERVER]", Short: "Set or change the syslog server", Args: cobra.MaximumNArgs(1),
		Long: `Sets the server as HOST or HOST:PORT; the default port is 6514. What you do not name stays as it is.
Nothing is changed unless the server takes a test message. It then gets all entries that no syslog
server has got yet.`,
		Example: `  clusterctl record syslog set logs.example.com --ca-file ca.pem
  clusterctl record syslog set --cert-file client.pem --key-file client.key`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.LongRunning(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.caFile, "ca-file", "", "`file` with the server's CA certificate, or none for the CAs of the system")
	f.StringVar(&c.fingerprint, "fingerprint", "", "SHA-256 or SHA-1 `fingerprint` of the server's certificate, in place of a CA")
	f.StringVar(&c.certFile, "cert-file", "", "`file` with a client certificate, or none")
	f.StringVar(&c.keyFile, "key-file", "", "`file` with the private key of the client certificate, in PEM")
	f.BoolVar(&c.force, "force", false, "set the server without a test message")
	kit.CompleteFlag(cmd, "fingerprint", cobra.NoFileCompletions)
	return cmd
}

// certificatesIn returns nil if the flag was not given, and an empty text for the word none.
func certificatesIn(flag, path string) (*string, error) {
	switch {
	case path == "":
		return nil, nil
	case strings.EqualFold(path, "none"):
		return new(""), nil
	}
	text, err := kit.ReadCertificates(flag, path)
	return &text, err
}

func (c *cmdSyslogSet) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	req := &apipb.SyslogSetRequest{Force: c.force}
	if len(args) > 0 {
		req.Server = args[0]
	}
	if strings.EqualFold(c.fingerprint, "none") {
		req.Fingerprint = new("")
	} else if c.fingerprint != "" {
		req.Fingerprint = &c.fingerprint
	}
	if req.Ca, err = certificatesIn("--ca-file", c.caFile); err != nil {
		return err
	}
	if req.Certificate, err = certificatesIn("--cert-file", c.certFile); err != nil {
		return err
	}
	if c.keyFile != "" {
		key, err := bounded.ReadFile(c.keyFile, bounded.Settings)
		if err != nil {
			return fmt.Errorf("--key-file: %w", err)
		}
		if req.Key = string(edited.Text(key)); !strings.Contains(req.Key, "PRIVATE KEY-----") {
			return kit.UsageError("%s contains no private key: export it in PEM, without a password", c.keyFile)
		}
	}
	res, err := cl.Record.SyslogSet(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	kit.PrintPairs(c.app.Out, syslogRows(res.Msg)...)
	return nil
}

type cmdSyslogTest struct{ app *kit.App }

func (c *cmdSyslogTest) Command() *cobra.Command {
	return &cobra.Command{
		Use: "test", Short: "Send a test message from every node", Args: cobra.NoArgs,
		Long:    "Has every node that is up send a test message, because any of them may become the one that sends.",
		Example: "  clusterctl record syslog test",
		RunE:    c.app.LongRunning(c.run),
	}
}

func (c *cmdSyslogTest) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Record.SyslogTest(ctx, connect.NewRequest(&apipb.SyslogTestRequest{}))
	if err != nil {
		return err
	}
	g := kit.Grid{Head: table.Row{"Node", "Result"}}
	var failed []string
	for _, result := range res.Msg.Results {
		g.Rows = append(g.Rows, kit.Row(result.Node, cmp.Or(result.Error, "accepted")))
		if result.Error != "" {
			failed = append(failed, result.Node)
		}
	}
	if !c.app.WantsJSON() {
		c.app.PrintGrid(g)
	} else if err := c.app.PrintJSON(kit.MessageJSON(res.Msg)); err != nil {
		return err
	}
	if len(failed) > 0 {
		return fmt.Errorf("the syslog server did not take the message of %s", kit.CommaList(failed))
	}
	return nil
}

type cmdSyslogRemove struct{ app *kit.App }

func (c *cmdSyslogRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove", Short: "Stop sending the record to the syslog server", Args: cobra.NoArgs,
		Long:    "Forgets the syslog server, with its certificates. The nodes keep their copies of the record.",
		Example: "  clusterctl record syslog remove",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdSyslogRemove) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Record.SyslogRemove(ctx, connect.NewRequest(&apipb.SyslogRemoveRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	c.app.Printf("The record is no longer sent to %s.\n", kit.Sanitize(res.Msg.Server))
	return nil
}
