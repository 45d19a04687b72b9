package users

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
	"quorate/ui/cli/kit"
)

// ConfigCommand returns `clusterctl config`, which groups the commands for access from other computers.
func ConfigCommand(a *kit.App) *cobra.Command {
	return kit.Noun("config", "Give administrators access from other computers, and revoke it",
		"An access file contains the addresses and certificates of a cluster, and a certificate\nand key for one administrator. "+
			"clusterctl --cluster uses it.",
		"  clusterctl config export > ws08r2-cl01.yaml\n  clusterctl config list",
		&cmdConfigExport{app: a}, &cmdConfigList{a}, &cmdConfigRevoke{a})
}

type cmdConfigExport struct {
	app *kit.App
	req apipb.ConfigExportRequest
	out string
}

func (c *cmdConfigExport) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Short: "Print an access file for an administrator", Args: cobra.NoArgs,
		Long: `Does the same as clusterctl user add with the role admin. It prints a file with the cluster's
address and a new administrator certificate, which is valid for a year. The file contains a
private key: anyone who has it can manage the cluster, except for operations that require root on
a node, such as adding nodes. Save it as ~/.config/quorate/NAME.yaml, readable only by its owner,
and use clusterctl --cluster NAME.

Run this command as root on a node.`,
		Example: "  clusterctl config export --user anna --out anna.yaml",
		RunE:    c.app.SingleRequest(c.run),
	}
	f := cmd.Flags()
	f.StringVar(&c.req.User, "user", "admin", "`name` of the administrator, for the certificate")
	f.StringVar(&c.out, "out", "", "`file` to write (default: standard output)")
	kit.CompleteFlag(cmd, "user", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdConfigExport) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConfigExport(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return writeAccessFile(c.app, res.Msg, c.out)
}

// writeAccessFile writes the file with which a user reaches the cluster from another computer.
func writeAccessFile(a *kit.App, m *apipb.ConfigExportResponse, out string) error {
	text, err := client.Config{
		Cluster: m.Cluster, Address: m.Address, Nodes: m.Nodes, CA: string(m.Ca), Certificate: string(m.Certificate), Key: string(m.Key),
	}.Encode()
	if err != nil {
		return err
	}
	if out == "" {
		a.Printf("%s", text)
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o700); err != nil {
		return err
	}
	if err := writeSecret(out, text); err != nil {
		return err
	}
	if !a.WantsJSON() {
		a.Printf("%s gives access to cluster %s: copy it to ~/.config/quorate on the other computer and use clusterctl --cluster %s\n",
			out, m.Cluster, m.Cluster)
		return nil
	}
	return a.PrintJSON(map[string]string{"file": out})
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

type cmdConfigList struct{ app *kit.App }

func (c *cmdConfigList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the certificates of administrators", Args: cobra.NoArgs,
		Long: `Lists the certificates that give administrators access from other computers, and when they
expire. Certificates issued before database format 10 are not listed; clusterctl trust rotate
revokes them.`,
		Example: "  clusterctl config list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdConfigList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConfigList(ctx, connect.NewRequest(&apipb.ConfigListRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	g := kit.Grid{Head: kit.Row("User", "Since", "Until", "Certificate")}
	for _, a := range res.Msg.Administrators {
		g.Rows = append(g.Rows,
			table.Row{a.User, c.app.FormatTimestamp(a.SinceMs), c.app.FormatTimestamp(a.UntilMs), a.Certificate[:min(16, len(a.Certificate))]})
	}
	c.app.PrintGrid(g)
	if res.Msg.Unlisted {
		c.app.Printf("%s", unlisted)
	}
	return nil
}

const unlisted = "There may be older certificates that are not listed: `clusterctl trust rotate` revokes them.\n"

type cmdConfigRevoke struct{ app *kit.App }

func (c *cmdConfigRevoke) Command() *cobra.Command {
	return &cobra.Command{
		Use: "revoke USER", Short: "Revoke the certificates of an administrator", Args: cobra.ExactArgs(1),
		Long: `Revokes all certificates that clusterctl config export has issued for a user. The cluster
refuses them immediately. Run this command as root on a node.`,
		Example: "  clusterctl config revoke anna",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdConfigRevoke) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Cluster.ConfigRevoke(ctx, connect.NewRequest(&apipb.ConfigRevokeRequest{User: args[0]}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MergedJSON{map[string]string{"user": args[0]}, kit.MessageJSON(res.Msg)})
	}
	c.app.Printf("Revoked %d certificates of %s.\n", res.Msg.Certificates, kit.Sanitize(args[0]))
	if list, err := cl.Cluster.ConfigList(ctx, connect.NewRequest(&apipb.ConfigListRequest{})); err == nil && list.Msg.Unlisted {
		c.app.Printf("%s", unlisted)
	}
	return nil
}
