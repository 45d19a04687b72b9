package servers

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
	"quorate/ui/cli/storage"
)

type cmdServerIntroduce struct{ app *kit.App }

func (c *cmdServerIntroduce) Command() *cobra.Command {
	return &cobra.Command{
		Use: "introduce ADDRESS CODE", Short: "Get the enrolment line of a new server by its claim code", Args: cobra.ExactArgs(2),
		Long: `Prints the enrolment line of a server that is in no cluster, as node enroll does there. CODE is the
claim code that clusterctl console login has printed there. It is used up.`,
		Example:           `  clusterctl node add "$(clusterctl server introduce 192.168.100.13 K7QM-2XHD-PW4R)"`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, args []string) error {
			res, err := cl.Setup.ServerIntroduce(ctx, connect.NewRequest(&apipb.ServerIntroduceRequest{Address: args[0], Code: args[1]}))
			switch {
			case err != nil:
				return err
			case c.app.WantsJSON():
				return c.app.PrintJSON(kit.MessageJSON(res.Msg))
			}
			c.app.Printf("%s\n", kit.Sanitize(res.Msg.Line))
			return nil
		}),
	}
}

type cmdServerInspect struct{ app *kit.App }

func (c *cmdServerInspect) Command() *cobra.Command {
	return &cobra.Command{
		Use: "inspect [LINE...]", Short: "Show the names of new servers at the SAN, and their LUNs", Args: cobra.ArbitraryArgs,
		Long: `Shows the iSCSI name and the WWPNs of this server and of those with the given enrolment lines, and how
many LUNs each sees. The exit status is 1 if a server does not respond.`,
		Example:           `  clusterctl server inspect "$LINE"`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
}

func (c *cmdServerInspect) run(ctx context.Context, cl *client.Client, args []string) error {
	res, err := cl.Setup.ServersInspect(ctx, connect.NewRequest(&apipb.ServersInspectRequest{Nodes: args}))
	if err != nil {
		return err
	}
	g, failed := kit.Grid{Head: kit.Row("Server", "iSCSI name", "WWPNs", "LUNs", "Problem")}, 0
	for _, s := range res.Msg.Servers {
		luns := 0
		for _, t := range s.Targets {
			luns += len(t.Luns)
		}
		if s.Fault != "" {
			failed++
		}
		g.Rows = append(g.Rows, kit.Row(s.Name, s.Description.GetInitiator(), kit.CommaList(s.Wwpns), luns, s.Fault))
	}
	if c.app.WantsJSON() {
		err = c.app.PrintJSON(kit.MessageJSON(res.Msg))
	} else {
		c.app.PrintGrid(g)
	}
	if err == nil && failed > 0 {
		return fmt.Errorf("%d of %d servers could not be inspected", failed, len(g.Rows))
	}
	return err
}

type cmdServerPrepare struct {
	app      *kit.App
	req      apipb.ServersPrepareRequest
	settings settingsFlags
	chap     storage.CHAPFlags
}

func (c *cmdServerPrepare) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "prepare [LINE...]", Short: "Log new servers in to the SAN, and give them time and DNS servers", Args: cobra.ArbitraryArgs,
		Long: `Prepares this server and those with the given enrolment lines for validate and create. The settings
replace all that an earlier run has made. Once the cluster exists, give them to it with server set.`,
		Example:           `  clusterctl server prepare "$LINE" --portal 192.168.0.1:3260 --chap-user cluster --chap-password-file chap.txt`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              c.app.SingleRequest(c.run),
	}
	cmd.Flags().StringArrayVar(&c.req.Portals, "portal", nil, "`host:port` of an iSCSI portal that every server logs in to; can be repeated")
	kit.CompleteFlag(cmd, "portal", cobra.NoFileCompletions)
	c.settings.add(cmd)
	c.chap.Add(cmd)
	return cmd
}

func (c *cmdServerPrepare) run(ctx context.Context, cl *client.Client, args []string) (err error) {
	c.req.Nodes = args
	if !c.settings.given() && len(c.req.Portals) == 0 {
		return kit.UsageError("there is nothing to prepare: use --portal, --time-server, --dns-server or --proxy")
	}
	if c.settings.given() {
		if c.req.Settings, err = c.settings.over(c.app, nil); err != nil {
			return err
		}
	}
	if c.req.Chap, err = c.chap.Read(c.app.In); err != nil {
		return err
	}
	res, err := cl.Setup.ServersPrepare(ctx, connect.NewRequest(&c.req))
	if err := printServerSettings(c.app, res, err); err != nil || c.app.WantsJSON() {
		return err
	}
	c.app.Printf("The servers are prepared.\n")
	return nil
}
