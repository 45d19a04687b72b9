package users

import (
	"cmp"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// directoryOf returns the directory in the field "name" of a link, or nil if that is empty.
func directoryOf(a kit.Request, in kit.Input) (*apipb.DirectoryInfo, error) {
	if in.Get("name") == "" {
		return nil, nil //nolint:nilnil // the form adds one
	}
	res, err := kit.Message(a.Server.AccountClient(a.User).DirectoryList(a.Ctx, connect.NewRequest(&apipb.DirectoryListRequest{})))
	if d := kit.ItemNamed(res.GetDirectories(), in.Get("name")); d != nil {
		return d, nil
	}
	return nil, cmp.Or(err, i18n.Fault("there is no directory %q", in.Get("name")))
}

// directoryFields surrounds the fields of one kind of directory with those of all kinds.
func directoryFields(in kit.Input, old *apipb.DirectoryInfo, secret kit.Field, own ...kit.Field) []kit.Field {
	name := kit.SubjectField(in, "name")
	if old == nil {
		name = kit.Field{Name: "as", Label: "Name", Hint: "In the cluster, it precedes the names of its users.", Kind: "text", Must: true}
	} else {
		secret.Must, secret.Hint = false, i18n.Say("Empty: as it is.").Text
	}
	secret.Name, secret.Flag, secret.Kind = "secret", "secret-file", "secret"
	return append(append([]kit.Field{name}, own...), secret, kit.AuthorityField)
}

func prepareDirectory(a kit.Request, in kit.Input, d *apipb.DirectoryInfo, flags kit.Command) (kit.Plan, error) {
	d.Name = cmp.Or(in.Get("name"), in.Get("as"))
	r := &apipb.DirectorySetRequest{Directory: d, Add: in.Get("name") == "", Secret: in.Secret("secret")}
	ca, err := in.Authorities()
	if ca != "" {
		r.Ca = &ca
	}
	title, verb := a.T("Change %s?", d.Name), "directory set"
	if r.Add {
		title, verb = a.T("Add %s?", d.Name), "directory add"
	}
	return kit.Plan{
		Title: title, Command: kit.Clusterctl(verb, d.Name).And(flags).WithFile("--secret-file", r.Secret != "").WithFile("--ca-file", ca != ""),
		Run: kit.ReportingOn(a.Server.AccountClient(a.User), kit.AccountService.DirectorySet, r, func(res *apipb.DirectoryInfo) kit.Outcome {
			grant := kit.Link{Path: "/wizard?do=directory-grant&name=" + kit.Escape(d.Name), Text: "Give a role to a group"}
			return kit.Outcome{
				Text: i18n.Say("The cluster is connected to %s.", d.Name), Facts: kit.WarningFacts(res.Warnings), Next: []kit.Link{grant},
			}
		}),
	}, err
}

var setLDAP = kit.Wizard{
	Title: "Active Directory or LDAP", Intro: "The cluster connects to it with TLS before anything is changed.",
	Back: kit.BackTo("/users"), AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		d, err := directoryOf(a, in)
		return directoryFields(in, d, kit.Field{Label: "Password of that account", Must: true},
			kit.Field{
				Name: "server", Label: "Domain controllers", Hint: "By the names in their certificates, separated by commas.", Kind: "text", Must: true,
				Value: strings.Join(d.GetServers(), ", "),
			},
			kit.Field{
				Name: "bind-user", Label: "Account that looks up users", Hint: "As in quorate@corp.example. It only needs to read.", Kind: "text",
				Must: true, Value: d.GetBindUser(),
			},
			kit.Field{Name: "base", Label: "Base DN", Hint: "Empty: that of the server.", Kind: "text", Advanced: true, Value: d.GetBase()},
			kit.Field{
				Name: "user-attribute", Label: "Attribute with the user name", Hint: "Not for Active Directory. Empty: uid.", Kind: "text",
				Advanced: true, Value: d.GetUserAttribute(),
			}), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		d := &apipb.DirectoryInfo{
			Servers: in.List("server"), BindUser: in.Get("bind-user"), Base: in.Get("base"), UserAttribute: in.Get("user-attribute"),
		}
		return prepareDirectory(a, in, d, kit.Command{}.WithEach("--server", d.Servers).With("--bind-user", d.BindUser).With("--base", d.Base).
			With("--user-attribute", d.UserAttribute))
	},
}

var setProvider = kit.Wizard{
	Title: "OpenID Connect", Back: kit.BackTo("/users"), AsRoot: true,
	Intro: "At the provider, register a web application with the redirect URI https://ADDRESS:7443/signin/callback.",
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		d, err := directoryOf(a, in)
		return directoryFields(in, d, kit.Field{Label: "Client secret"},
			kit.Field{Name: "issuer", Label: "URL of the issuer", Kind: "text", Must: true, Value: d.GetIssuer()},
			kit.Field{Name: "client-id", Label: "Client ID", Kind: "text", Must: true, Value: d.GetClientId()},
			kit.Field{
				Name: "groups-claim", Label: "Claim with the groups", Hint: "Empty: groups. For the app roles of Entra ID: roles.", Kind: "text",
				Value: d.GetGroupsClaim(),
			},
			kit.Field{Name: "name-claim", Label: "Claim with the user name", Kind: "text", Advanced: true, Value: d.GetNameClaim()},
			kit.Field{Name: "scope", Label: "Further scopes", Kind: "text", Advanced: true, Value: strings.Join(d.GetScopes(), ", ")}), err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		d := &apipb.DirectoryInfo{
			Issuer: in.Get("issuer"), ClientId: in.Get("client-id"), GroupsClaim: in.Get("groups-claim"), NameClaim: in.Get("name-claim"),
			Scopes: in.List("scope"),
		}
		return prepareDirectory(a, in, d, kit.Command{}.With("--issuer", d.Issuer).With("--client-id", d.ClientId).
			With("--groups-claim", d.GroupsClaim).With("--name-claim", d.NameClaim).WithEach("--scope", d.Scopes))
	},
}

// plainRoleFields ask for one role that is not the owner's.
func plainRoleFields(a kit.Request, more ...kit.Option) []kit.Field {
	var roles []kit.Option
	for _, role := range []string{"reader", "files", "operator", "admin"} {
		roles = append(roles, kit.Option{Value: role, Text: roleWord(a.Page, role)})
	}
	return []kit.Field{
		kit.Choose(kit.Field{Name: "role", Label: "Role"}, append(roles, more...)...),
		{Name: "tag", Label: "Only for the VMs with the tag", Hint: "Empty: for the whole cluster.", Kind: "text", Options: a.TagOptions()},
	}
}

var grantToGroup = kit.Wizard{
	Title: "Give a role to a group", Intro: "It replaces the role that the group has for the cluster, or for that tag.",
	Back: kit.BackTo("/users"), AsRoot: true,
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		group := kit.Field{Name: "group", Label: "Group", Hint: "Its name, SID or DN, or a value of the claim.", Kind: "text", Must: true}
		return append([]kit.Field{kit.SubjectField(in, "name"), group},
			plainRoleFields(a, kit.Option{Value: "none", Text: a.T("no role")})...), nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		grant := &apipb.GrantInfo{Role: in.Get("role"), Tag: in.Get("tag")}
		r := &apipb.DirectoryGrantRequest{Directory: in.Get("name"), Group: in.Get("group"), Grants: []*apipb.GrantInfo{grant}}
		return kit.Plan{
			Title:   a.T("The roles of %s", r.Group),
			Command: kit.Clusterctl("directory grant", r.Directory, r.Group).With("--role", grant.Role).With("--tag", grant.Tag),
			Run:     callingAccounts(a, kit.AccountService.DirectoryGrant, r, i18n.Say("%s was changed.", r.Group)),
		}, nil
	},
}

// groupListing has a line for each group, with its name before a SID.
func groupListing(u *apipb.DirectoryLookupResponse) string {
	var lines []string
	for _, id := range u.Groups {
		lines = append(lines, strings.TrimSpace(u.GroupNames[id]+" "+id))
	}
	return strings.Join(lines, "\n")
}

var lookUpUser = kit.Wizard{
	Title: "Try a user", Intro: "This shows the groups and the roles that a sign-in would give. It needs no password of that user.",
	Back: kit.BackTo("/users"), AsRoot: true,
	Fields: func(_ kit.Request, in kit.Input) ([]kit.Field, error) {
		return []kit.Field{kit.SubjectField(in, "name"), {Name: "user", Label: "User name", Kind: "text", Must: true}}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.DirectoryLookupRequest{Directory: in.Get("name"), User: in.Get("user")}
		return kit.Plan{
			Title: a.T("The roles of %s", r.User), Command: kit.Clusterctl("directory lookup", r.Directory, r.User),
			Previews: []kit.Work{},
			Run: kit.ReportingOn(a.Server.AccountClient(a.User), kit.AccountService.DirectoryLookup, r,
				func(u *apipb.DirectoryLookupResponse) kit.Outcome {
					end := kit.Outcome{Text: i18n.Say("%s can sign in.", u.User), Listing: groupListing(u), Facts: []kit.Fact{
						{Name: "DN", Text: u.Dn}, {Name: i18n.Say("Roles").Text, Text: strings.Join(RoleTexts(a.Page, u.Grants), ", ")},
					}}
					if u.Disabled {
						end.Text, end.Partial = i18n.Say("%s is disabled in the directory.", u.User), true
					} else if len(u.Grants) == 0 {
						end.Text, end.Partial = i18n.Say("%s is in no group that has a role.", u.User), true
					}
					return end
				}),
		}, nil
	},
}

var removeDirectory = kit.Wizard{
	Title: "Remove a directory", Intro: "Its users are signed out, and its groups lose their roles.",
	Back: kit.BackTo("/users"), AsRoot: true, Fields: kit.Carrying("name"),
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		r := &apipb.DirectoryRemoveRequest{Name: in.Get("name")}
		return kit.Plan{
			Title: a.T("Remove the directory %s?", r.Name), Command: kit.Clusterctl("directory remove", r.Name),
			Run: callingAccounts(a, kit.AccountService.DirectoryRemove, r, i18n.Say("%s was removed.", r.Name)),
		}, nil
	},
}
