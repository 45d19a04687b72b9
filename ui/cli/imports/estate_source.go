package imports

import (
	"context"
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

// nounEstateSource groups the commands for the sources of VMs.
type nounEstateSource struct{ app *kit.App }

func (n nounEstateSource) Command() *cobra.Command {
	return kit.Noun("source", "Manage the shares and hosts from which VMs are imported",
		"The nodes mount a source read-only, and only while they use it. Every administrator can import from it.",
		"  clusterctl estate source add nfs://nas/datastore1\n  clusterctl estate source list",
		&cmdSourceAdd{app: n.app}, &cmdSourceList{n.app}, &cmdSourceSet{app: n.app}, &cmdSourceRemove{n.app})
}

func showEstate(ctx context.Context, cl *client.Client) (*apipb.EstateInfo, error) {
	res, err := cl.Estates.EstateShow(ctx, connect.NewRequest(&apipb.EstateEmpty{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// CompleteSources completes the name of an import source.
func CompleteSources(a *kit.App) cobra.CompletionFunc {
	const only = cobra.ShellCompDirectiveNoFileComp
	return a.CompleteFromCluster(only, only|cobra.ShellCompDirectiveError, func(ctx context.Context, cl *client.Client) ([]string, error) {
		info, err := showEstate(ctx, cl)
		return kit.Map(info.GetSources(), (*apipb.EstateSourceInfo).GetName), err
	})
}

func printSource(a *kit.App, res *connect.Response[apipb.EstateSourceInfo], err error) error {
	if err != nil {
		return err
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	a.Printf("Every node that is up reads %s, at %s.\n", kit.Sanitize(res.Msg.Name), kit.Sanitize(res.Msg.Address))
	if res.Msg.Fingerprint != "" {
		a.Printf("Its key has the fingerprint %s.\n", kit.Sanitize(res.Msg.Fingerprint))
	}
	return nil
}

// sourceFlags has the flags that add and set share.
type sourceFlags struct {
	settings              apipb.EstateSourceSettings
	passwordFile, keyFile string
}

func (s *sourceFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.settings.User, "user", "", "`account` for SMB or SSH; it needs only the right to read")
	f.StringVar(&s.passwordFile, "password-file", "", "`file` with its password, or with the passphrase of the key")
	f.StringVar(&s.keyFile, "key-file", "", "`file` with a private key for SSH")
	f.StringVar(&s.settings.Fingerprint, "fingerprint", "", "`fingerprint` of the SSH host's key (default: that of the first contact)")
	kit.CompleteFlag(cmd, "user", cobra.NoFileCompletions)
	kit.CompleteFlag(cmd, "fingerprint", cobra.NoFileCompletions)
}

func (s *sourceFlags) readSecrets() (err error) {
	const maxKeyFile = 64 << 10
	if s.keyFile != "" {
		key, err := bounded.ReadFile(s.keyFile, maxKeyFile)
		if err != nil {
			return err
		}
		s.settings.Key = strings.TrimSpace(strings.ToValidUTF8(string(edited.Text(key)), "?"))
	}
	if s.passwordFile != "" {
		s.settings.Password, err = kit.ReadSecretFile(s.passwordFile)
	}
	return err
}

type cmdSourceAdd struct {
	app *kit.App
	sourceFlags
}

func (c *cmdSourceAdd) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add ADDRESS", Short: "Add an SMB share, an NFS export or an SSH host", Args: cobra.ExactArgs(1),
		Long: `Adds a source, after every node that is up has read it. ADDRESS is \\SERVER\SHARE\PATH,
smb://SERVER/SHARE/PATH, nfs://SERVER/PATH, ssh://USER@HOST/PATH, or a directory that every node has.
Only root on a node, or an owner, can add a source.`,
		Example: `  clusterctl estate source add smb://hv1/VMs --user reader --password-file password.txt
  clusterctl estate source add ssh://root@esxi1/vmfs/volumes/datastore1 --password-file password.txt`,
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			c.settings.Address = args[0]
			if err := c.readSecrets(); err != nil {
				return err
			}
			res, err := cl.Estates.EstateSourceAdd(ctx, connect.NewRequest(&c.settings))
			return printSource(c.app, res, err)
		}),
	}
	c.add(cmd)
	cmd.Flags().StringVar(&c.settings.Name, "name", "", "`name` of the source (default: that of its server)")
	kit.CompleteFlag(cmd, "name", cobra.NoFileCompletions)
	return cmd
}

type cmdSourceSet struct {
	app *kit.App
	sourceFlags
}

func (c *cmdSourceSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set SOURCE", Short: "Change the address or the account of a source", Args: cobra.ExactArgs(1),
		Long: `Changes a source, after every node that is up has read it with the new settings. The decisions about
its VMs stay. A new address needs the account again. Without flags, the command only tries the source.`,
		Example:           "  clusterctl estate source set hv1 --password-file password.txt",
		ValidArgsFunction: kit.FirstArgOnly(CompleteSources(c.app)),
		RunE: c.app.LongRunning(func(ctx context.Context, cl *client.Client, args []string) error {
			c.settings.Name = args[0]
			if err := c.readSecrets(); err != nil {
				return err
			}
			res, err := cl.Estates.EstateSourceSet(ctx, connect.NewRequest(&c.settings))
			return printSource(c.app, res, err)
		}),
	}
	c.add(cmd)
	cmd.Flags().StringVar(&c.settings.Address, "address", "", "new `address` of the same VMs")
	kit.CompleteFlag(cmd, "address", cobra.NoFileCompletions)
	return cmd
}

type cmdSourceList struct{ app *kit.App }

func (c *cmdSourceList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the sources", Args: cobra.NoArgs,
		Long:    "Lists the sources with their addresses and accounts. It does not connect to them.",
		Example: "  clusterctl estate source list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdSourceList) run(ctx context.Context, cl *client.Client, _ []string) error {
	info, err := showEstate(ctx, cl)
	switch {
	case err != nil:
		return err
	case c.app.WantsJSON():
		return c.app.PrintJSON(kit.Map(info.Sources, func(s *apipb.EstateSourceInfo) kit.JSONMessage { return kit.MessageJSON(s) }))
	case len(info.Sources) == 0:
		c.app.Printf("There is no source. Add one with `clusterctl estate source add ADDRESS`.\n")
		return nil
	}
	g := kit.Grid{Head: table.Row{"Name", "Address", "Account", "Fingerprint"}}
	for _, s := range info.Sources {
		g.Rows = append(g.Rows, kit.Row(s.Name, s.Address, s.User, s.Fingerprint))
	}
	c.app.PrintGrid(g)
	return nil
}

type cmdSourceRemove struct{ app *kit.App }

func (c *cmdSourceRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove SOURCE", Short: "Forget a source", Args: cobra.ExactArgs(1),
		Long:              "Forgets a source, with its account and the decisions about its VMs. Its files and the imported VMs stay.",
		Example:           "  clusterctl estate source remove hv1",
		ValidArgsFunction: kit.FirstArgOnly(CompleteSources(c.app)),
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			_, err := cl.Estates.EstateSourceRemove(ctx, connect.NewRequest(&apipb.EstateSourceRemoveRequest{Name: args[0]}))
			return reportDone(c.app, args[0]+" was removed.", err)
		}),
	}
}
