package configuration

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/kit"
)

func readServerSettings(a kit.Request) (*apipb.ShownServerSettings, error) {
	ctx, cancel := context.WithTimeout(a.Ctx, kit.PanelTime)
	defer cancel()
	res, err := kit.Message(a.Server.ServerClient(a.User).ServerSettingsShow(ctx, connect.NewRequest(&apipb.ServerSettingsShowRequest{})))
	return res.GetSettings(), err
}

func serversPanel(a kit.Request) kit.Panel {
	p := kit.Panel{ID: "servers", Title: a.T("Time, DNS and proxy"), Buttons: []kit.Opener{a.Opener("server-settings", a.T("Change"))}}
	if a.Status.Stale {
		p.Faults = []string{a.T("This cannot be read without quorum.")}
		return p
	}
	s, err := readServerSettings(a)
	if err != nil {
		p.Faults = []string{a.T("This cannot be read: %s", err)}
		return p
	}
	own := a.T("as each server has it")
	p.Facts = []kit.PanelFact{
		{Name: a.T("Time servers"), Value: kit.TextCell(cmp.Or(strings.Join(s.GetTimeServers(), ", "), own))},
		{Name: a.T("DNS servers"), Value: kit.TextCell(cmp.Or(strings.Join(s.GetDnsServers(), ", "), own))},
		{Name: a.T("Search domains"), Value: kit.TextCell(strings.Join(s.GetSearchDomains(), ", "))},
		{Name: a.T("Proxy"), Value: kit.TextCell(cmp.Or(s.GetProxy(), own))},
		{Name: a.T("Without the proxy"), Value: kit.TextCell(strings.Join(s.GetNoProxy(), ", "))},
	}
	return p
}

// serverSettings are those of a request or of a response.
type serverSettings interface {
	GetTimeServers() []string
	GetDnsServers() []string
	GetSearchDomains() []string
	GetProxy() string
	GetNoProxy() []string
}

// ServerSettingsFields ask for the time servers, the DNS servers and the proxy.
func ServerSettingsFields(s serverSettings) []kit.Field {
	list := func(all []string) string { return strings.Join(all, ", ") }
	return []kit.Field{
		{
			Name: "time-server", Label: "Time servers", Kind: "text", Value: list(s.GetTimeServers()),
			Hint: "Separated by commas. Prefer servers that are not VMs of this cluster.",
		},
		{Name: "dns-server", Label: "DNS servers", Hint: "Up to three addresses.", Kind: "text", Value: list(s.GetDnsServers())},
		{Name: "search-domain", Label: "Search domains", Kind: "text", Value: list(s.GetSearchDomains())},
		{
			Name: "proxy", Label: "Proxy", Kind: "text", Value: s.GetProxy(),
			Hint: "As in http://proxy:3128 or http://USER@proxy:3128. For updates, webhooks, OpenID Connect and ACME.",
		},
		{Name: "no-proxy", Label: "Without the proxy", Hint: "Hosts, domains and subnets.", Kind: "text", Value: list(s.GetNoProxy())},
		{Name: "proxy-password", Label: "Password for the proxy", Hint: "Empty: as it is.", Kind: "secret"},
	}
}

// ServerSettingsOf returns what was typed into ServerSettingsFields.
func ServerSettingsOf(in kit.Input) *apipb.ServerSettings {
	return &apipb.ServerSettings{
		TimeServers: in.List("time-server"), DnsServers: in.List("dns-server"), SearchDomains: in.List("search-domain"),
		Proxy: in.Get("proxy"), ProxyPassword: in.Secret("proxy-password"), NoProxy: in.List("no-proxy"),
	}
}

var setServerSettings = kit.Wizard{
	Title: "Time, DNS and proxy", Intro: "Every server gets these settings. An empty field leaves that setting to each server.",
	Back: kit.BackTo("/settings"), Edits: true, AsRoot: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		s, err := readServerSettings(a)
		return ServerSettingsFields(s), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		s := ServerSettingsOf(in)
		return kit.Plan{
			Title: a.T("Change the settings?"),
			Command: kit.Clusterctl("server set").WithList("--time-server", s.TimeServers, "none").WithList("--dns-server", s.DnsServers, "none").
				WithList("--search-domain", s.SearchDomains, "none").With("--proxy", cmp.Or(s.Proxy, "none")).
				WithList("--no-proxy", s.NoProxy, "none").WithFile("--proxy-password-file", s.ProxyPassword != ""),
			Run: kit.ReportingOn(a.Server.ServerClient(a.User), kit.ServerService.ServerSettingsSet, s,
				func(res *apipb.ServerSettingsInfo) kit.Outcome {
					return kit.Outcome{Text: kit.SettingsChanged, Facts: kit.WarningFacts(res.Warnings)}
				}),
		}, nil
	},
}
