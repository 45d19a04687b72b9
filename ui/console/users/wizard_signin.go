package users

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

var errOwnCredentials = i18n.Fault("changing your own password or second factor needs the current one: use your account page")

var resetSecondFactor = kit.Wizard{
	Title: "Unlock or remove a second factor", Intro: "First make sure that it is really this user who asks for it.",
	Back: kit.BackTo("/users"),
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		name, err := userField(a, in, func(u *apipb.AccountInfo) bool { return u.SecondFactor })
		return []kit.Field{name, kit.Choose(kit.Field{Name: "action", Label: "Second factor", Value: "unlock"},
			kit.Option{Value: "unlock", Text: a.T("unlock it"), Hint: a.T("after too many wrong codes")},
			kit.Option{Value: "remove", Text: a.T("remove it"), Hint: a.T("the user has lost it")})}, err
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("name")
		if resources.SameLabel(name, a.User.Name) {
			return kit.Plan{}, errOwnCredentials
		}
		removes := in.Get("action") == "remove"
		request := &apipb.AccountSetRequest{Name: name, RemoveSecondFactor: removes, Unlock: !removes}
		p := kit.Plan{
			Title: a.T("Unlock the second factor of %s?", name), Command: kit.Clusterctl("user set", name).WithFlag("--unlock"),
			AsRoot: namesAnOwner(a, in),
			Run:    callingAccounts(a, kit.AccountService.AccountSet, request, i18n.Say("The user %s was changed.", name)),
		}
		if removes {
			p.Title = a.T("Remove the second factor of %s?", name)
			p.Command = kit.Clusterctl("user set", name).WithFlag("--remove-second-factor")
		}
		return p, nil
	},
}

func signInPolicy(a kit.Request) (*apipb.SignInPolicyInfo, error) {
	res, err := a.Server.AccountClient(a.User).SignInPolicyShow(a.Ctx, connect.NewRequest(&apipb.SignInPolicyShowRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// whoNeedsSecondFactor describes the users whose role is at least the given one.
func whoNeedsSecondFactor(p *kit.Page, role string) string {
	words := map[string]i18n.Phrase{
		"none": i18n.Say("nobody"), "admin": i18n.Say("admins"), "operator": i18n.Say("operators and admins"), "reader": i18n.Say("all users"),
	}
	return cmp.Or(words[role].In(p.Lang), role)
}

var setSignInPolicy = kit.Wizard{
	Title: "Rules for signing in", Intro: "A user who needs a second factor and has none sets it up at the next sign-in.",
	AtOnce: true, Edits: true, Back: kit.BackTo("/users"),
	Fields: func(a kit.Request, _ kit.Input) ([]kit.Field, error) {
		policy, err := signInPolicy(a)
		if err != nil {
			return nil, err
		}
		var roles []kit.Option
		for _, role := range []string{"none", "admin", "operator", "reader"} {
			roles = append(roles, kit.Option{Value: role, Text: whoNeedsSecondFactor(a.Page, role)})
		}
		return []kit.Field{
			kit.Choose(kit.Field{Name: "second_factor", Label: "Who needs a second factor", Value: policy.SecondFactor}, roles...),
			kit.DurationField(kit.Field{Name: "idle", Flag: "idle-timeout", Label: "Idle timeout of sessions", Hint: "0: no limit."}, policy.IdleMs),
		}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		request := &apipb.SignInPolicySetRequest{SecondFactor: in.Get("second_factor")}
		line := kit.Clusterctl("user policy").WithValue("--second-factor", request.SecondFactor)
		if in.Get("idle") != "" {
			request.IdleMs = new(in.Millis("idle"))
			line = line.With("--idle-timeout", kit.DurationValue(*request.IdleMs))
		}
		return kit.Plan{
			Title: a.T("Rules for signing in"), Command: line,
			Run: callingAccounts(a, kit.AccountService.SignInPolicySet, request, i18n.Say("The rules for signing in were changed.")),
		}, nil
	},
}

var checkDirectory = kit.Wizard{
	Title: "Test a directory", Intro: "Every node connects to every server of the directory.", Back: kit.BackTo("/users"),
	Fields: func(a kit.Request, in kit.Input) ([]kit.Field, error) {
		if in.Get("name") != "" {
			return []kit.Field{kit.Carried(in, "name")}, nil
		}
		res, err := a.Server.AccountClient(a.User).DirectoryList(a.Ctx, connect.NewRequest(&apipb.DirectoryListRequest{}))
		if err != nil {
			return nil, err
		}
		var options []kit.Option
		for _, d := range res.Msg.Directories {
			options = append(options, kit.Option{Value: d.Name, Text: d.Name})
		}
		return []kit.Field{kit.Choose(kit.Field{Name: "name", Label: "Directory of users", Must: true}, options...)}, nil
	},
	Prepare: func(a kit.Request, in kit.Input) (kit.Plan, error) {
		name := in.Get("name")
		accounts := a.Server.AccountClient(a.User)
		return kit.Plan{
			Title: a.T("Test the directory %s?", name), Command: kit.Clusterctl("directory check", name),
			Previews: []kit.Work{},
			Run: func(ctx context.Context, _ kit.Service, _ func(i18n.Phrase)) (kit.Outcome, error) {
				res, err := accounts.DirectoryCheck(ctx, connect.NewRequest(&apipb.DirectoryCheckRequest{Directory: name}))
				if err != nil {
					return kit.Outcome{}, err
				}
				return outcomeOfCheck(name, res.Msg.Results), nil
			},
		}, nil
	},
}

func outcomeOfCheck(directory string, results []*apipb.DirectoryCheckResult) kit.Outcome {
	out := kit.Outcome{Text: i18n.Say("Every node can use every server of %s.", directory)}
	for _, r := range results {
		if r.Problem != "" {
			out.Text = i18n.Say("Not every node can use every server of %s.", directory)
			out.Partial = true
			out.Facts = append(out.Facts, kit.Fact{Name: strings.TrimSpace(r.Node + " " + r.Server), Text: r.Problem})
		}
	}
	return out
}
