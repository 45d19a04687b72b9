package users

import (
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

func scriptsPage(a kit.Request) error {
	all, err := kit.Message(a.Server.AccountClient(a.User).TokenList(a.Ctx, connect.NewRequest(&apipb.TokenListRequest{})))
	if err != nil {
		return err
	}
	a.Health = kit.Health{Title: a.T("Scripts"), Texts: []string{a.T("Scripts and monitoring systems use this address, with a token.")}}
	a.Offer("token")
	tokens := kit.Panel{
		ID: "tokens", Title: a.T("Tokens"), Columns: a.Headings("Name", "Role", "Expires", "Made by"),
		Empty: a.T("There are none."),
	}
	for _, t := range all.Tokens {
		role := kit.TextCell(strings.Join(RoleTexts(a.Page, t.Grants), ", "))
		if t.InstallsUpdates {
			role.Detail = a.T("It may install updates")
		}
		tokens.Rows = append(tokens.Rows, kit.PanelRow{
			ID: t.Name, Cells: []kit.PanelCell{kit.TextCell(t.Name), role, {AtMs: t.UntilMs}, kit.TextCell(t.By)},
			Buttons: []kit.Opener{a.Opener("token-revoke", a.T("Revoke"), "name", t.Name)},
		})
	}
	download := func(name, file string) kit.PanelFact {
		return kit.PanelFact{Name: name, Value: kit.PanelCell{Text: file, Link: "/" + file}}
	}
	a.ShowPanels(tokens, kit.Panel{ID: "downloads", Title: a.T("Downloads"), Facts: []kit.PanelFact{
		download(a.T("Module for PowerShell"), "Quorate.zip"), download(a.T("Certificate of this address"), "certificate.pem"),
		download(a.T("Description of the API"), "openapi.json"), download(a.T("Template for Zabbix"), "zabbix.yaml"),
	}})
	return nil
}

var addToken = kit.Wizard{
	Title: "Make a token", Intro: "It has a role, like a user, but cannot change users or " +
		"tokens.", Back: kit.BackTo("/scripts"), ShowsJob: true,
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		return append(append([]kit.Field{{Name: "name", Label: "Name", Kind: "text", Must: true}}, plainRoleFields(a)...),
			kit.DurationField(kit.Field{Name: "expires", Label: "Expires after", Hint: "As in 90d. Empty: a year."}, 0),
			kit.Field{Name: "install-updates", Label: "It may install updates", Kind: "tick"}), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		grant := &apipb.GrantInfo{Role: in.Get("role"), Tag: in.Get("tag")}
		r := &apipb.TokenAddRequest{
			Name: in.Get("name"), Grants: []*apipb.GrantInfo{grant}, LifetimeMs: in.Millis("expires"), InstallsUpdates: in.Ticked("install-updates"),
		}
		return kit.Plan{
			Title: a.T("Make the token %s?", r.Name), AsRoot: r.InstallsUpdates,
			Command: kit.Clusterctl("token add", r.Name).With("--role", grant.Role).With("--tag", grant.Tag).
				With("--expires", kit.DurationOrEmpty(r.LifetimeMs)).When(r.InstallsUpdates, "--install-updates"),
			Run: kit.ReportingOn(a.Server.AccountClient(a.User), kit.AccountService.TokenAdd, r, func(res *apipb.TokenAddResponse) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("Copy the token now: it cannot be shown again."), Listing: res.Secret, Secret: true}
			}),
		}, nil
	},
}

var revokeToken = kit.Wizard{
	Title: "Revoke a token", Intro: "It stops working at once.", Back: kit.BackTo("/scripts"), Fields: kit.Carrying("name"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.TokenRevokeRequest{Name: in.Get("name")}
		return kit.Plan{
			Title: a.T("Revoke the token %s?", r.Name), Command: kit.Clusterctl("token revoke", r.Name),
			Run: kit.ReportingOn(a.Server.AccountClient(a.User), kit.AccountService.TokenRevoke, r, func(*apipb.TokenListResponse) kit.Outcome {
				return kit.Outcome{Text: i18n.Say("%s was removed.", r.Name)}
			}),
		}, nil
	},
}
