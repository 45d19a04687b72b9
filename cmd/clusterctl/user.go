package main

import (
	"cmp"
	"context"
	"time"

	"connectrpc.com/connect"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func init() { commands = append(commands, func(a *app) maker { return nounUser{a} }) }

// userRoles lists the user roles. Each role includes the permissions of the previous one.
var userRoles = []string{"reader", "operator", "admin"}

// nounUser groups the commands for remote users.
type nounUser struct{ app *app }

func (n nounUser) command() *cobra.Command {
	return noun("user", "Add, list and revoke users, who use the cluster from other computers",
		`Users are people, scripts and other systems that use the cluster from another computer. Each has a
role, and an access file with a certificate and its key. A user's requests appear in the events
with the user's name.

  reader    sees everything except secrets
  operator  also runs VMs and does maintenance: start, stop, move, drain, resume
  admin     also changes the configuration of the cluster and its VMs

Operations that would give a user root access to a node, such as adding nodes or users, require
root on a node.`,
		"  clusterctl user add anna --role operator --out anna.yaml\n  clusterctl user list\n  clusterctl user revoke anna",
		&cmdUserAdd{app: n.app}, &cmdUserList{n.app}, &cmdUserRevoke{cmdConfigRevoke(n)})
}

type cmdUserAdd struct {
	app *app
	req apipb.UserAddRequest
	out string
}

func (c *cmdUserAdd) command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Print an access file for a user", Args: cobra.ExactArgs(1),
		Long: `Prints a file with the cluster's address and a new certificate, which is valid for a year. The
file contains a private key: its holder can do what the role allows. Save it as
~/.config/quorate/CLUSTER.yaml, readable only by its owner, and use clusterctl --cluster CLUSTER.
clusterctl renews the certificate in the file when less than a third of its time is left.

A user can have several files, all with the same role. To change the role, revoke the user and add
it again. Run this command as root on a node.`,
		Example: "  clusterctl user add anna --role operator --out anna.yaml\n  clusterctl user add monitoring --role reader > monitoring.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.req.Role == "" {
				return usage("name the role of %s with --role: reader, operator or admin", args[0])
			}
			return c.app.once(c.run)(cmd, args)
		},
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := cmd.Flags()
	f.StringVar(&c.req.Role, "role", "", "what the user may do: reader, operator or admin")
	f.StringVar(&c.out, "out", "", "`file` to write (default: standard output)")
	role := f.Lookup("role")
	role.Value = wordValue{role.Value, wordList{words: userRoles}}
	complete(cmd, "role", cobra.FixedCompletions(userRoles, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (c *cmdUserAdd) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.User = args[0]
	res, err := cl.Cluster.UserAdd(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	if m := res.Msg; c.app.asJSON() && c.out == "" {
		return c.app.printJSON(accessJSON{
			m.Cluster, m.Address, append([]string{}, m.Nodes...), string(m.Ca), string(m.Certificate), string(m.Key),
		})
	}
	return c.app.writeAccessFile(res.Msg, c.out)
}

// accessJSON is an access file in JSON, which is valid as such because JSON is a subset of YAML (YAML 1.2,
// section 1.2). It holds the certificates as text, whereas the API uses bytes.
type accessJSON struct {
	Cluster     string   `json:"cluster"`
	Address     string   `json:"address"`
	Nodes       []string `json:"nodes"`
	CA          string   `json:"ca"`
	Certificate string   `json:"certificate"`
	Key         string   `json:"key"`
}

type cmdUserList struct{ app *app }

func (c *cmdUserList) command() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the users with their roles and certificates", Args: cobra.NoArgs,
		Long: `Lists the certificates of users with their roles, and when they expire. Revoked ones are listed
until then. Certificates issued before database format 10 are not listed: clusterctl trust rotate
revokes them.`,
		Example: "  clusterctl user list",
		RunE:    c.app.once(c.run),
	}
}

func (c *cmdUserList) run(ctx context.Context, cl *client.Client, _ []string) error {
	res, err := cl.Cluster.ConfigList(ctx, connect.NewRequest(&apipb.ConfigListRequest{Revoked: true}))
	if err != nil {
		return err
	}
	users := res.Msg.Administrators
	for _, u := range users {
		u.Role = cmp.Or(u.Role, "admin")
	}
	if c.app.asJSON() {
		return c.app.printJSON(struct {
			Users    []messageJSON `json:"users"`
			Unlisted bool          `json:"unlisted"`
		}{each(users, detail), res.Msg.Unlisted})
	}
	g := grid{head: row("User", "Role", "Since", "Until", "Revoked", "Certificate")}
	for _, u := range users {
		revoked := "-"
		if u.RevokedMs != 0 {
			revoked = c.app.moment(u.RevokedMs)
		}
		g.rows = append(g.rows, table.Row{
			u.User, u.Role, c.app.moment(u.SinceMs), c.app.moment(u.UntilMs), revoked, u.Certificate[:min(16, len(u.Certificate))],
		})
	}
	c.app.grid(g)
	if res.Msg.Unlisted {
		c.app.printf("%s", unlisted)
	}
	return nil
}

// cmdUserRevoke is an alias of `config revoke`, under the name where users look for it.
type cmdUserRevoke struct{ cmdConfigRevoke }

func (c *cmdUserRevoke) command() *cobra.Command {
	cmd := c.cmdConfigRevoke.command()
	cmd.Use, cmd.Short = "revoke NAME", "Revoke the certificates of a user"
	cmd.Long = `Revokes all certificates of a user. Every node refuses them immediately, and ends the connections
that the user has. Run this command as root on a node.`
	cmd.Example = "  clusterctl user revoke anna"
	return cmd
}

const (
	// renewTimeout limits how long a command waits for the renewal of the user's certificate before it exits.
	renewTimeout = 10 * time.Second
	// warnOfExpiry is how long before a certificate expires the user is warned that its renewal failed.
	warnOfExpiry = 30 * 24 * time.Hour
)

// renew renews the certificate with which the user just connected, if the renewal is due.
func (a *app) renew(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	err := a.access.Renew(ctx, c, a.now())
	if expires := a.access.Expires(); err != nil && a.now().After(expires.Add(-warnOfExpiry)) {
		_, why := client.Explain(err)
		a.printError("your certificate for cluster " + a.access.Cluster + " expires on " + expires.In(a.zone).Format(time.DateOnly) +
			" and could not be renewed: " + why + ". Get another with `clusterctl user add` as root on a node")
	}
}
