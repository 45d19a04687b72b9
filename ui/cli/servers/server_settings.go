package servers

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// settingsFlags are the time servers, the DNS servers and the proxy.
type settingsFlags struct {
	timeServers, dnsServers, searchDomains, noProxy []string
	proxy, passwordFile                             string
}

func (s *settingsFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&s.timeServers, "time-server", nil, "`hosts` of the time servers, or none")
	f.StringSliceVar(&s.dnsServers, "dns-server", nil, "`addresses` of up to three DNS servers, or none")
	f.StringSliceVar(&s.searchDomains, "search-domain", nil, "`domains` in which short names are looked up, or none")
	f.StringVar(&s.proxy, "proxy", "", "`URL` of the HTTP proxy, as in http://USER@proxy:3128, or none")
	f.StringVar(&s.passwordFile, "proxy-password-file", "", "`file` with the password for the proxy, or - for standard input")
	f.StringSliceVar(&s.noProxy, "no-proxy", nil, "`hosts`, domains and subnets that are reached without the proxy, or none")
	for _, name := range []string{"time-server", "dns-server", "search-domain", "proxy", "no-proxy"} {
		kit.CompleteFlag(cmd, name, cobra.NoFileCompletions)
	}
}

func (s *settingsFlags) given() bool {
	return len(s.timeServers)+len(s.dnsServers)+len(s.searchDomains)+len(s.noProxy) > 0 || s.proxy+s.passwordFile != ""
}

// over returns settings with the given flags in place of their values.
func (s *settingsFlags) over(a *kit.App, old *apipb.ShownServerSettings) (_ *apipb.ServerSettings, err error) {
	choose := func(given, kept []string) []string {
		if len(given) == 0 {
			return kept
		} else if len(given) == 1 && strings.EqualFold(given[0], "none") {
			return nil
		}
		return given
	}
	out := &apipb.ServerSettings{
		TimeServers: choose(s.timeServers, old.GetTimeServers()), DnsServers: choose(s.dnsServers, old.GetDnsServers()),
		SearchDomains: choose(s.searchDomains, old.GetSearchDomains()), NoProxy: choose(s.noProxy, old.GetNoProxy()), Proxy: old.GetProxy(),
	}
	if strings.EqualFold(s.proxy, "none") {
		out.Proxy = ""
	} else if s.proxy != "" {
		out.Proxy = s.proxy
	}
	out.ProxyPassword, err = kit.ReadSecret(s.passwordFile, a.In)
	return out, err
}

func printServerSettings(a *kit.App, res *connect.Response[apipb.ServerSettingsInfo], err error) error {
	if err != nil {
		return err
	}
	for _, warning := range res.Msg.Warnings {
		a.Warn("%s.", kit.Sanitize(warning))
	}
	if a.WantsJSON() {
		return a.PrintJSON(kit.MessageJSON(res.Msg))
	}
	if s := res.Msg.Settings; s != nil {
		kit.PrintPairs(a.Out, kit.Row("Time servers", kit.CommaList(s.TimeServers)), kit.Row("DNS servers", kit.CommaList(s.DnsServers)),
			kit.Row("Search domains", kit.CommaList(s.SearchDomains)), kit.Row("Proxy", s.Proxy),
			kit.Row("Without the proxy", kit.CommaList(s.NoProxy)))
	}
	return nil
}

type cmdServerSettings struct{ app *kit.App }

func (c *cmdServerSettings) Command() *cobra.Command {
	return &cobra.Command{
		Use: "settings", Short: "Show the time servers, the DNS servers and the proxy", Args: cobra.NoArgs,
		Long:    "Shows the settings that the cluster gives all servers. An empty one is left to each server.",
		Example: "  clusterctl server settings",
		RunE: c.app.SingleRequest(func(ctx context.Context, cl *client.Client, _ []string) error {
			res, err := cl.Servers.ServerSettingsShow(ctx, connect.NewRequest(&apipb.ServerSettingsShowRequest{}))
			return printServerSettings(c.app, res, err)
		}),
	}
}

type cmdServerSet struct {
	app   *kit.App
	flags settingsFlags
}

func (c *cmdServerSet) Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set", Short: "Set the time servers, the DNS servers and the proxy of all servers", Args: cobra.NoArgs,
		Long: `Changes the given settings on all servers, also on those that are added later. Each node that is up
tries them first. The word none gives a setting back to each server's own configuration.`,
		Example: "  clusterctl server set --time-server ntp1.corp.example,ntp2.corp.example --dns-server 192.168.100.2\n" +
			"  clusterctl server set --proxy none",
		RunE: c.app.SingleRequest(c.run),
	}
	c.flags.add(cmd)
	return cmd
}

func (c *cmdServerSet) run(ctx context.Context, cl *client.Client, _ []string) error {
	if !c.flags.given() {
		return kit.UsageError("no setting was given: use --time-server, --dns-server, --search-domain, --proxy or --no-proxy")
	}
	old, err := cl.Servers.ServerSettingsShow(ctx, connect.NewRequest(&apipb.ServerSettingsShowRequest{}))
	if err != nil {
		return err
	}
	settings, err := c.flags.over(c.app, old.Msg.Settings)
	if err != nil {
		return err
	}
	res, err := cl.Servers.ServerSettingsSet(ctx, connect.NewRequest(settings))
	return printServerSettings(c.app, res, err)
}
