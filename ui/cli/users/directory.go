package users

import (
	"cmp"
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// DirectoryCommand returns `clusterctl directory`, which groups the commands for the services that authenticate users.
func DirectoryCommand(a *kit.App) *cobra.Command {
	return kit.Noun("directory", "Let users sign in through Active Directory, LDAP or OpenID Connect",
		`A directory authenticates users, and their groups decide their roles. In the cluster, such a user
is named DIRECTORY\USER. Only root on a node can change directories.

Also add a local administrator, who can sign in while the directory is down.`,
		`  clusterctl directory add corp --server dc1.corp.example --bind-user quorate@corp.example --secret-file secret.txt
  clusterctl directory grant corp "VM Operators" --role operator
  clusterctl directory lookup corp anna`,
		&cmdDirectorySet{app: a, add: true}, &cmdDirectorySet{app: a}, &cmdDirectoryGrant{app: a}, &cmdDirectoryList{a},
		&cmdDirectoryLookup{a}, &cmdDirectoryCheck{a}, &cmdDirectoryRemove{a})
}

// cmdDirectorySet adds or changes a directory.
type cmdDirectorySet struct {
	app                *kit.App
	add                bool
	info               apipb.DirectoryInfo
	secretFile, caFile string
}

func (c *cmdDirectorySet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the settings of a directory", Args: cobra.ExactArgs(1),
		Long:              "Changes the given settings, after it has connected to the directory with them.",
		Example:           "  clusterctl directory set corp --server dc1.corp.example --server dc2.corp.example",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	if c.add {
		cmd.Use, cmd.Short = "add NAME", "Add a directory"
		cmd.Long = `Adds a directory, after it has connected to it. Nobody can sign in through it until a group has
a role: see clusterctl directory grant.

Active Directory and LDAP need --server, --bind-user and --secret-file. Connections always use TLS.

OpenID Connect needs --issuer and --client-id, and usually --secret-file. At the provider, register
the redirect URI https://ADDRESS:7443/signin/callback for each address of the web console.`
		cmd.Example = `  clusterctl directory add corp --server dc1.corp.example --bind-user quorate@corp.example --secret-file secret.txt
  clusterctl directory add entra --issuer https://login.example/v2.0 --client-id 6f1d1c52 --secret-file secret.txt --groups-claim roles`
	}
	f := cmd.Flags()
	f.StringArrayVar(&c.info.Servers, "server", nil, "LDAP `server`: HOST for LDAPS, or ldap://HOST for StartTLS; repeat the flag for several")
	f.StringVar(&c.info.BindUser, "bind-user", "", "`account` that looks up users and groups: USER@DOMAIN, or a DN")
	f.StringVar(&c.info.Base, "base", "", "`DN` below which the users are (default: the server's)")
	f.StringArrayVar(&c.info.Domains, "domain", nil, "another `name` that users may type as in NAME\\USER or USER@NAME")
	f.StringVar(&c.info.UserAttribute, "user-attribute", "", "`attribute` with the name of a user; not for Active Directory (default uid)")
	f.StringVar(&c.info.Issuer, "issuer", "", "`URL` of the OpenID Connect provider")
	f.StringVar(&c.info.ClientId, "client-id", "", "`ID` of the cluster at the provider")
	f.StringVar(&c.info.NameClaim, "name-claim", "", "`claim` with the name of a user (default preferred_username)")
	f.StringVar(&c.info.GroupsClaim, "groups-claim", "", "`claim` with the groups or roles of a user (default groups)")
	f.StringArrayVar(&c.info.Scopes, "scope", nil, "`scope` to request in addition to openid and profile")
	f.StringVar(&c.secretFile, "secret-file", "", "`file` with the bind user's password or the client secret, or - for standard input")
	f.StringVar(&c.caFile, "ca-file", "", "`file` with the directory's CA certificate, or none (default: the CAs of the system)")
	for _, name := range []string{
		"server", "bind-user", "base", "domain", "user-attribute", "issuer", "client-id", "name-claim", "groups-claim", "scope",
	} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
	return cmd
}

func (c *cmdDirectorySet) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	c.info.Name = args[0]
	req := &apipb.DirectorySetRequest{Directory: &c.info, Add: c.add}
	if req.Secret, err = kit.ReadSecret(c.secretFile, c.app.In); err != nil {
		return err
	}
	if req.Secret == "" && c.secretFile != "" {
		return kit.UsageError("--secret-file: %s is empty", c.secretFile)
	}
	if c.caFile != "" {
		req.Ca = new("")
		if c.caFile != "none" {
			if *req.Ca, err = kit.ReadCertificates("--ca-file", c.caFile); err != nil {
				return err
			}
		}
	}
	res, err := cl.Accounts.DirectorySet(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	for _, warning := range res.Msg.Warnings {
		c.app.Warn("%s.", kit.Sanitize(warning))
	}
	return printDirectory(c.app, res.Msg)
}

func printDirectory(a *kit.App, d *apipb.DirectoryInfo) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(d))
	}
	a.Printf("%s (%s): %s\n", kit.Sanitize(d.Name), d.Kind, kit.Sanitize(cmp.Or(d.Issuer, kit.CommaList(d.Servers))))
	if len(d.Groups) == 0 {
		a.Printf("No group has a role, so nobody can sign in through it: use `clusterctl directory grant`.\n")
		return nil
	}
	g := kit.Grid{Head: kit.Row("Group", "Role", "ID")}
	for _, group := range d.Groups {
		g.Rows = append(g.Rows, kit.Row(group.Name, rolesText(group.Grants), group.Id))
	}
	a.PrintGrid(g)
	return nil
}

type cmdDirectoryGrant struct {
	app   *kit.App
	roles roleFlags
}

func (c *cmdDirectoryGrant) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "grant DIRECTORY GROUP", Short: "Give a role to the members of a group", Args: cobra.ExactArgs(2),
		Long: `Gives a role to the members of a group, also to those of nested groups. GROUP is a name, a SID or a
DN; for OpenID Connect it is a value of the groups claim. Active Directory's groups are stored by
SID, so they keep their roles when they are renamed.

A group has at most one role for the whole cluster, and one for each tag. The role none removes it,
and signs out the users who lose a right.`,
		Example: `  clusterctl directory grant corp "VM Operators" --role operator
  clusterctl directory grant corp "Web Team" --role admin --tag web`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	c.roles.add(cmd, "what the members may do: reader, operator, admin or none", kit.RolesOrNone)
	return cmd
}

func (c *cmdDirectoryGrant) run(ctx context.Context, cl *client.Client, args []string) error {
	if c.roles.role == "" {
		return kit.UsageError("name the role of %s with --role: reader, operator, admin or none", args[1])
	}
	grants, err := c.roles.grants()
	if err != nil {
		return err
	}
	res, err := cl.Accounts.DirectoryGrant(ctx,
		connect.NewRequest(&apipb.DirectoryGrantRequest{Directory: args[0], Group: args[1], Grants: grants}))
	if err != nil {
		return err
	}
	return printDirectory(c.app, res.Msg)
}

type cmdDirectoryList struct{ app *kit.App }

func (c *cmdDirectoryList) Command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the directories, and the roles of their groups", Args: cobra.NoArgs,
		Long:    "Lists the directories, and the groups that have a role. -o json also shows all settings except\nthe secrets.",
		Example: "  clusterctl directory list",
		RunE:    c.app.SingleRequest(c.run),
	}
}

func (c *cmdDirectoryList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Accounts.DirectoryList(ctx, connect.NewRequest(&apipb.DirectoryListRequest{}))
	if err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(res.Msg))
	}
	if len(res.Msg.Directories) == 0 {
		c.app.Printf("There are no directories: add one with `clusterctl directory add`.\n")
	}
	for i, d := range res.Msg.Directories {
		if i > 0 {
			c.app.Printf("\n")
		}
		if err := printDirectory(c.app, d); err != nil {
			return err
		}
	}
	return nil
}

type cmdDirectoryLookup struct{ app *kit.App }

func (c *cmdDirectoryLookup) Command() *cobra.Command {
	return &cobra.Command{
		Use: "lookup DIRECTORY USER", Short: "Show the groups and the roles of a directory's user", Args: cobra.ExactArgs(2),
		Long: `Looks up a user in Active Directory or LDAP as a sign-in would, without the user's password. Use
it when somebody cannot sign in.`,
		Example:           "  clusterctl directory lookup corp anna",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdDirectoryLookup) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Accounts.DirectoryLookup(ctx, connect.NewRequest(&apipb.DirectoryLookupRequest{Directory: args[0], User: args[1]}))
	if err != nil {
		return err
	}
	u := res.Msg
	if c.app.WantsJSON() {
		return c.app.PrintJSON(kit.MessageJSON(u))
	}
	for i, id := range u.Groups {
		if name := u.GroupNames[id]; name != "" {
			u.Groups[i] = name + " (" + id + ")"
		}
	}
	kit.PrintPairs(c.app.Out, kit.Row("User", u.User), kit.Row("Entry", u.Dn), kit.Row("Disabled", kit.YesNo(u.Disabled)),
		kit.Row("Role", rolesText(u.Grants)),
		kit.Row("Groups", kit.CommaList(u.Groups)))
	return nil
}

type cmdDirectoryCheck struct{ app *kit.App }

func (c *cmdDirectoryCheck) Command() *cobra.Command {
	return &cobra.Command{
		Use: "check NAME", Short: "Test a directory from every node", Args: cobra.ExactArgs(1),
		Long: `Has every node connect to every LDAP server of a directory as the bind user, or read the
configuration of its provider. The exit status is 1 if one of them fails.`,
		Example:           "  clusterctl directory check corp",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdDirectoryCheck) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Accounts.DirectoryCheck(ctx, connect.NewRequest(&apipb.DirectoryCheckRequest{Directory: args[0]}))
	if err != nil {
		return err
	}
	failed := 0
	g := kit.Grid{Head: kit.Row("Node", "Server", "Result")}
	for _, r := range res.Msg.Results {
		if r.Problem != "" {
			failed++
		}
		g.Rows = append(g.Rows, kit.Row(r.Node, r.Server, cmp.Or(r.Problem, "ok")))
	}
	if c.app.WantsJSON() {
		err = c.app.PrintJSON(kit.MessageJSON(res.Msg))
	} else {
		c.app.PrintGrid(g)
	}
	if err == nil && failed > 0 {
		return fmt.Errorf("%d of %d tests have failed: a node needs one server that works to sign users in", failed, len(g.Rows))
	}
	return err
}

type cmdDirectoryRemove struct{ app *kit.App }

func (c *cmdDirectoryRemove) Command() *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a directory", Args: cobra.ExactArgs(1),
		Long:              "Removes a directory with the roles of its groups, and ends the sessions and access files of its users.",
		Example:           "  clusterctl directory remove corp",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdDirectoryRemove) run(ctx context.Context, cl *client.Client, args []string) error {
	if _, err := cl.Accounts.DirectoryRemove(ctx, connect.NewRequest(&apipb.DirectoryRemoveRequest{Name: args[0]})); err != nil {
		return err
	}
	if c.app.WantsJSON() {
		return c.app.PrintJSON(map[string]string{"directory": args[0]})
	}
	c.app.Printf("Removed the directory %s. Its users are signed out.\n", kit.Sanitize(args[0]))
	return nil
}
