package console

import (
	"context"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
	"quorate/resources"
)

// roleFields asks for the roles of a user, with grants as the default.
func roleFields(a viewRequest, grants []*apipb.GrantInfo) []field {
	whole, tags := "none", map[string][]string{}
	for _, g := range grants {
		if g.Tag == "" {
			whole = g.Role
		} else {
			tags[g.Role] = append(tags[g.Role], g.Tag)
		}
	}
	return []field{
		choose(field{Name: "role", Label: "Role for the whole cluster", Value: whole},
			option{Value: "none", Text: a.T("no role")},
			option{Value: "reader", Text: a.roleWord("reader"), Hint: a.T("sees everything")},
			option{Value: "operator", Text: a.roleWord("operator"), Hint: a.T("also starts, stops and migrates")},
			option{Value: "admin", Text: a.roleWord("admin"), Hint: a.T("also creates, changes and deletes")}),
		{
			Kind: "heading", Label: "Roles by tag",
			Hint: "One tag per line. A user who has no role for the whole cluster sees only the VMs with these tags.",
		},
		{Name: "reader_tags", Label: "Reader of the tags", Kind: "lines", Value: strings.Join(tags["reader"], "\n")},
		{Name: "operator_tags", Label: "Operator of the tags", Kind: "lines", Value: strings.Join(tags["operator"], "\n")},
		{Name: "admin_tags", Label: "Admin of the tags", Kind: "lines", Value: strings.Join(tags["admin"], "\n")},
	}
}

// chosenRoles returns the grants of roleFields, and the flags that give each role. A tag that is listed twice gets the higher role.
func chosenRoles(in input) (grants []*apipb.GrantInfo, flags []string, err error) {
	if role := in.get("role"); role != "none" && role != "" {
		grants, flags = append(grants, &apipb.GrantInfo{Role: role}), append(flags, "--role "+role)
	}
	for _, role := range []string{"reader", "operator", "admin"} {
		words := []string{"--role", role}
		for _, tag := range in.lines(role + "_tags") {
			grants, words = append(grants, &apipb.GrantInfo{Role: role, Tag: tag}), append(words, "--tag", shell.Quote(tag))
		}
		if len(words) > 2 {
			flags = append(flags, strings.Join(words, " "))
		}
	}
	if len(grants) == 0 {
		return nil, nil, fault("the user would have no role: choose one, or enter a tag")
	}
	return grants, flags, nil
}

// roleCommands returns the commands that give the roles. The first has the given verb and flag.
func roleCommands(verb, flag, name string, roleFlags []string) string {
	lines := []string{command(verb, shell.Quote(name), roleFlags[0], flag)}
	for _, more := range roleFlags[1:] {
		lines = append(lines, command("user set", shell.Quote(name), more))
	}
	return strings.Join(lines, "\n")
}

var newPasswordFields = []field{
	{Name: "password", Label: "New password", Hint: "At least 10 characters. The user can change it.", Kind: "secret", Must: true},
	{Name: "again", Label: "Repeat the password", Kind: "secret", Must: true},
}

// callingAccounts is like calling, for the account service.
func callingAccounts[Q, R any](
	a viewRequest, call func(accountService, context.Context, *connect.Request[Q]) (*connect.Response[R], error), request *Q, done phrase,
) work {
	accounts := a.console.accountClient(a.User)
	return func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
		_, err := call(accounts, ctx, connect.NewRequest(request))
		return outcome{Text: done}, err
	}
}

// typedPassword returns the password of newPasswordFields. It is empty while the wizard only shows its command.
func typedPassword(in input) (string, error) {
	if in.get("step") != "do" {
		return "", nil
	}
	return in.secret("password"), checkNewPassword(in.secret("password"), in.secret("again"))
}

// namedAccount returns the user in the field "name".
func namedAccount(a viewRequest, in input) (*apipb.AccountInfo, error) {
	all, err := listAccounts(a)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(all, func(u *apipb.AccountInfo) bool { return resources.SameLabel(u.Name, in.get("name")) })
	if at < 0 {
		return nil, fault("there is no user %q", in.get("name"))
	}
	return all[at], nil
}

// userField lets the administrator choose a user, of whom the link has usually named one.
func userField(a viewRequest, in input, offers func(*apipb.AccountInfo) bool) (field, error) {
	if in.get("name") != "" {
		_, err := namedAccount(a, in)
		return carried(in, "name"), err
	}
	all, err := listAccounts(a)
	var options []option
	for _, u := range all {
		if offers(u) {
			options = append(options, option{Value: u.Name, Text: u.Name})
		}
	}
	return choose(field{Name: "name", Label: "User", Must: true}, options...), err
}

func anyUserFields(a viewRequest, in input) ([]field, error) {
	name, err := userField(a, in, func(*apipb.AccountInfo) bool { return true })
	return []field{name}, err
}

var addUser = wizard{
	title: "Add a local user", intro: "A local user signs in with a password, also while the directory is down.",
	atOnce: true, back: backTo("/users"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		return slices.Concat([]field{{Name: "name", Label: "User name", Kind: "text", Must: true}}, roleFields(a, nil),
			[]field{{Kind: "heading", Label: "Password"}}, newPasswordFields), nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		request := &apipb.AccountAddRequest{Name: in.get("name")}
		grants, flags, err := chosenRoles(in)
		if request.Grants = grants; err == nil {
			request.Password, err = typedPassword(in)
		}
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("Add the user %s?", request.Name), Facts: []fact{{a.T("Roles"), strings.Join(a.RoleTexts(grants), ", ")}},
			Command: roleCommands("user add", "--ask-password", request.Name, flags),
			run:     callingAccounts(a, accountService.AccountAdd, request, say("The user %s was added.", request.Name)),
		}, nil
	},
}

var setUserRoles = wizard{
	title: "Change the roles of a user", intro: "A user who loses a right is signed out, and needs `clusterctl login` again.",
	atOnce: true, back: backTo("/users"),
	fields: func(a viewRequest, in input) ([]field, error) {
		name, err := userField(a, in, isLocal)
		if err != nil || name.Kind != "hidden" {
			return append([]field{name}, roleFields(a, nil)...), err
		}
		u, err := namedAccount(a, in)
		a.Health.Title = a.T("The roles of %s", u.GetName())
		return append([]field{name}, roleFields(a, u.GetGrants())...), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		grants, flags, err := chosenRoles(in)
		if err != nil {
			return plan{}, err
		}
		return plan{
			Title: a.T("The roles of %s", name), Facts: []fact{{a.T("Roles"), strings.Join(a.RoleTexts(grants), ", ")}},
			Command: roleCommands("user set", "--only", name, flags),
			run: callingAccounts(a, accountService.AccountSet, &apipb.AccountSetRequest{Name: name, Grants: grants, OnlyTheseGrants: true},
				say("The user %s was changed.", name)),
		}, nil
	},
}

var resetUserPassword = wizard{
	title: "Reset a password", intro: "This ends the sessions and the access files of the user.", atOnce: true, back: backTo("/users"),
	fields: func(a viewRequest, in input) ([]field, error) {
		name, err := userField(a, in, isLocal)
		if name.Kind == "hidden" {
			a.Health.Title = a.T("A new password for %s", name.Value)
		}
		return append([]field{
			name, tick(field{Name: "remove_second_factor", Label: "Also remove the second factor, which the user has lost"}, false),
		}, newPasswordFields...), err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		if resources.SameLabel(in.get("name"), a.User.name) {
			return plan{}, errOwnCredentials
		}
		password, err := typedPassword(in)
		request := &apipb.AccountSetRequest{Name: in.get("name"), Password: &password, RemoveSecondFactor: in.ticked("remove_second_factor")}
		p := plan{
			Title: a.T("A new password for %s", request.Name), Command: command("user set", shell.Quote(request.Name), "--ask-password"),
			run: callingAccounts(a, accountService.AccountSet, request, say("The user %s was changed.", request.Name)),
		}
		if request.RemoveSecondFactor {
			p.Command += " --remove-second-factor"
		}
		return p, err
	},
}

var disableUser = wizard{
	title: "Disable a user", intro: "The user cannot sign in until you enable the user again. All sessions and access files end.",
	back: backTo("/users"), fields: anyUserFields,
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		return plan{
			Title: a.T("Disable %s?", name), Command: command("user set", shell.Quote(name), "--disable"),
			run: callingAccounts(a, accountService.AccountSet, &apipb.AccountSetRequest{Name: name, Disabled: new(true)},
				say("The user %s was disabled.", name)),
		}, nil
	},
}

var enableUser = wizard{
	title: "Enable a user", intro: "The user can sign in again, with the previous roles.", back: backTo("/users"), fields: anyUserFields,
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		return plan{
			Title: a.T("Enable %s?", name), Command: command("user set", shell.Quote(name), "--enable"),
			run: callingAccounts(a, accountService.AccountSet, &apipb.AccountSetRequest{Name: name, Disabled: new(false)},
				say("The user %s was enabled.", name)),
		}, nil
	},
}

var removeUser = wizard{
	title: "Remove a user", intro: "This ends the sessions and the access files of the user.", back: backTo("/users"), fields: anyUserFields,
	prepare: func(a viewRequest, in input) (plan, error) {
		u, err := namedAccount(a, in)
		if err != nil {
			return plan{}, err
		}
		p := plan{
			Title: a.T("Remove the user %s?", u.Name), Command: command("user remove", shell.Quote(u.Name)),
			run: callingAccounts(a, accountService.AccountRemove, &apipb.AccountRemoveRequest{Name: u.Name},
				say("The user %s was removed.", u.Name)),
		}
		if !isLocal(u) {
			p.Warning = a.T("The user can sign in again through the directory. To prevent that, disable the user instead.")
		}
		return p, nil
	},
}
