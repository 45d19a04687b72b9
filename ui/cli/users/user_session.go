package users

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

type cmdUserSessions struct{ app *kit.App }

func (c *cmdUserSessions) Command() *cobra.Command {
	return &cobra.Command{
		Use: "sessions [NAME]", Short: "List your sessions and access files", Args: cobra.MaximumNArgs(1),
		Long: `Lists your sessions in the web console, and your access files. An administrator may name another
user. An access file that was renewed is listed once for each of its certificates.`,
		Example:           "  clusterctl --cluster ws08r2-cl01 user sessions\n  clusterctl user sessions anna",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdUserSessions) run(ctx context.Context, cl *client.Client, args []string) error {
	req := &apipb.SessionListRequest{}
	if len(args) > 0 {
		req.User = args[0]
	}
	res, err := cl.Accounts.SessionList(ctx, connect.NewRequest(req))
	if err != nil {
		return err
	}
	return printSessions(c.app, res.Msg, "%s has these sessions and access files:\n")
}

var sessionKinds = map[string]string{
	"session": "session", "display": "wall display", "login": "access file from login", "file": "access file from user add",
}

// printSessions prints a list under a heading, which has a place for the user.
func printSessions(a *kit.App, all *apipb.SessionListResponse, heading string) error {
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(all))
	}
	if len(all.Sessions) == 0 {
		a.Printf("%s has no recorded sessions, and no such access files.\n", kit.Sanitize(all.User))
		return nil
	}
	g := kit.Grid{Head: kit.Row("ID", "Kind", "Since", "Until", "Last used", "Address", "Browser")}
	for _, s := range all.Sessions {
		used := ""
		if s.Current {
			used = "by this command"
		} else if s.ActiveMs != 0 {
			used = a.FormatTimestamp(s.ActiveMs)
		}
		g.Rows = append(g.Rows,
			kit.Row(fmt.Sprintf("%.8s", s.Id), sessionKinds[s.Kind], a.FormatTimestamp(s.SinceMs), a.FormatTimestamp(s.UntilMs), used,
				s.Address, s.Browser))
	}
	a.Printf(heading, kit.Sanitize(all.User))
	a.PrintGrid(g)
	return nil
}

type cmdUserSignOut struct {
	app *kit.App
	req apipb.SessionEndRequest
}

func (c *cmdUserSignOut) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "sign-out [ID...]", Short: "End sessions and access files",
		Long: `Ends sessions and access files from clusterctl user sessions, on every node. An administrator may
end those of another user, but only root on a node those from clusterctl user add.`,
		Example:           "  clusterctl --cluster ws08r2-cl01 user sign-out 5b1c0e9f\n  clusterctl user sign-out --user anna --all",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringVar(&c.req.User, "user", "", "`name` of the user (default: you)")
	cmd.Flags().BoolVar(&c.req.All, "all", false, "end all sessions, and all other access files from clusterctl login")
	kit.CompleteFlag(cmd, "user", cobra.NoFileCompletions)
	return cmd
}

func (c *cmdUserSignOut) run(ctx context.Context, cl *client.Client, args []string) error {
	c.req.Ids = args
	if len(args) == 0 && !c.req.All {
		return kit.UsageError("nothing to end: give IDs from `clusterctl user sessions`, or --all")
	}
	res, err := cl.Accounts.SessionEnd(ctx, connect.NewRequest(&c.req))
	if err != nil {
		return err
	}
	return printSessions(c.app, res.Msg, "These sessions and access files of %s have ended:\n")
}
