package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounConfig{a} }) }

// nounConfig groups the commands for access from other computers.
type nounConfig struct{ app *app }

func (n nounConfig) command() *cobra.Command {
	return noun("config", "Give administrators access from other computers, and revoke it",
		"An access file contains the addresses and certificates of a cluster, and a certificate\nand key for one administrator. "+
			"clusterctl --cluster uses it.",
		"  clusterctl config export > ws08r2-cl01.yaml\n  clusterctl config list",
		&cmdConfigExport{app: n.app}, &cmdConfigList{n.app}, &cmdConfigRevoke{n.app})
}

type cmdConfigExport struct {
	app *app
	req apipb.ConfigExportRequest
	out string
}

func (c *cmdConfigExport) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Short: "Print an access file for an administrator", Args: cobra.NoArgs,
		Long: `Does the same as clusterctl user add with the role admin. It prints a file with the cluster's
address and a new administrator certificate, which is valid for a year. The file contains a
private key: anyone who has it can manage the cluster, except for operations that require root on
a node, such as adding nodes. Save it as ~/.config/quorate/NAME.yaml, readable only by its owner,
and use clusterctl --cluster NAME.

Run this command as root on a node.`,
		Example: "  clusterctl config export --user anna --out anna.yaml",
		RunE:    c.app.once(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.User, "user", "admin", "`name` of the administrator, for the certificate")
	f.StringVar(&c.out, "out", "", "`file` to write (default: standard output)")
	complete(cmd, "user", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdConfigExport) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConfigExport(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return c.app.writeAccessFile(res.Msg, c.out)
}

// writeAccessFile writes the file with which a user reaches the cluster from another computer.
func (a *app) writeAccessFile(m *apipb.ConfigExportResponse, out string) error {
	text, err := client.Config{
		Cluster: m.Cluster, Address: m.Address, Nodes: m.Nodes, CA: string(m.Ca), Certificate: string(m.Certificate), Key: string(m.Key),
	}.Encode()
	if err != nil {
		return err
	}
	if out == "" {
		a.printf("%s", text)
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o700); err != nil {
		return err
	}
	if err := writeSecret(out, text); err != nil {
		return err
	}
	if !a.asJSON() {
		a.printf("%s gives access to cluster %s: copy it to ~/.config/quorate on the other computer and use clusterctl --cluster %s\n",
			out, m.Cluster, m.Cluster)
		return nil
	}
	return a.printJSON(map[string]string{"file": out})
}

// writeSecret writes a file that only its owner may read, even if the file existed with other permissions.
func writeSecret(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() {
		err = f.Chmod(0o600)
	}
	if err == nil {
		_, err = f.Write(text)
	}
	return errors.Join(err, f.Close())
}

type cmdConfigList struct{ app *app }

func (c *cmdConfigList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the certificates of administrators", Args: cobra.NoArgs,
		Long: `Lists the certificates that give administrators access from other computers, and when they
expire. Certificates issued before database format 10 are not listed; clusterctl trust rotate
revokes them.`,
		Example: "  clusterctl config list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdConfigList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConfigList(ctx, connect.NewRequest(&apipb.ConfigListRequest{}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(message(res.Msg))
	}
	g := grid{head: row("User", "Since", "Until", "Certificate")}
	for _, a := range res.Msg.Administrators {
		g.rows = append(g.rows, table.Row{a.User, c.app.moment(a.SinceMs), c.app.moment(a.UntilMs), a.Certificate[:min(16, len(a.Certificate))]})
	}
	c.app.grid(g)
	if res.Msg.Unlisted {
		c.app.printf("%s", unlisted)
	}
	return nil
}

const unlisted = "There may be older certificates that are not listed: `clusterctl trust rotate` revokes them.\n"

type cmdConfigRevoke struct{ app *app }

func (c *cmdConfigRevoke) command() *cobra.Command {
	return &cobra.Command{
		Use: "revoke USER", Short: "Revoke the certificates of an administrator", Args: cobra.ExactArgs(1),
		Long: `Revokes all certificates that clusterctl config export has issued for a user. The cluster
refuses them immediately. Run this command as root on a node.`,
		Example: "  clusterctl config revoke anna",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdConfigRevoke) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.ConfigRevoke(ctx, connect.NewRequest(&apipb.ConfigRevokeRequest{User: args[0]}))
	if err != nil {
		return err
	}
	if c.app.asJSON() {
		return c.app.printJSON(joined{map[string]string{"user": args[0]}, message(res.Msg)})
	}
	c.app.printf("Revoked %d certificates of %s.\n", res.Msg.Certificates, clean(args[0]))
	if list, err := cl.Cluster.ConfigList(ctx, connect.NewRequest(&apipb.ConfigListRequest{})); err == nil && list.Msg.Unlisted {
		c.app.printf("%s", unlisted)
	}
	return nil
}
