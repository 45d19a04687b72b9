package console

import (
	"cmp"
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/shell"
	"quorate/resources"
)

var errOwnCredentials = fault("changing your own password or second factor needs the current one: use your account page")

var resetSecondFactor = wizard{
	title: "Unlock or remove a second factor", intro: "First make sure that it is really this user who asks for it.", back: backTo("/users"),
	fields: func(a viewRequest, in input) ([]field, error) {
		name, err := userField(a, in, func(u *apipb.AccountInfo) bool { return u.SecondFactor })
		return []field{name, choose(field{Name: "action", Label: "Second factor", Value: "unlock"},
			option{Value: "unlock", Text: a.T("unlock it"), Hint: a.T("after too many wrong codes")},
			option{Value: "remove", Text: a.T("remove it"), Hint: a.T("the user has lost it")})}, err
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		if resources.SameLabel(name, a.User.name) {
			return plan{}, errOwnCredentials
		}
		removes := in.get("action") == "remove"
		request := &apipb.AccountSetRequest{Name: name, RemoveSecondFactor: removes, Unlock: !removes}
		p := plan{
			Title: a.T("Unlock the second factor of %s?", name), Command: command("user set", shell.Quote(name), "--unlock"),
			run: callingAccounts(a, accountService.AccountSet, request, say("The user %s was changed.", name)),
		}
		if removes {
			p.Title = a.T("Remove the second factor of %s?", name)
			p.Command = command("user set", shell.Quote(name), "--remove-second-factor")
			p.Warning = a.T("This ends the sessions and the access files of the user.")
		}
		return p, nil
	},
}

func signInPolicy(a viewRequest) (*apipb.SignInPolicyInfo, error) {
	res, err := a.console.accountClient(a.User).SignInPolicyShow(a.ctx, connect.NewRequest(&apipb.SignInPolicyShowRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}

// WhoNeedsSecondFactor describes the users whose role is at least the given one.
func (p page) WhoNeedsSecondFactor(role string) string {
	words := map[string]phrase{
		"none": say("nobody"), "admin": say("admins"), "operator": say("operators and admins"), "reader": say("all users"),
	}
	return cmp.Or(words[role].in(p.Lang), role)
}

var setSignInPolicy = wizard{
	title: "Rules for signing in", intro: "A user who needs a second factor and has none sets it up at the next sign-in.",
	atOnce: true, back: backTo("/users"),
	fields: func(a viewRequest, _ input) ([]field, error) {
		policy, err := signInPolicy(a)
		if err != nil {
			return nil, err
		}
		var roles []option
		for _, role := range []string{"none", "admin", "operator", "reader"} {
			roles = append(roles, option{Value: role, Text: a.WhoNeedsSecondFactor(role)})
		}
		return []field{
			choose(field{Name: "second_factor", Label: "Who needs a second factor", Value: policy.SecondFactor}, roles...),
			durationField(field{Name: "idle", Label: "Idle timeout of sessions", Hint: "0: no limit."}, policy.IdleMs),
		}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		request := &apipb.SignInPolicySetRequest{SecondFactor: in.get("second_factor")}
		words := []string{"--second-factor", shell.Quote(request.SecondFactor)}
		if in.get("idle") != "" {
			request.IdleMs = new(in.millis("idle"))
			words = append(words, "--idle-timeout", (time.Duration(*request.IdleMs) * time.Millisecond).String())
		}
		return plan{
			Title: a.T("Rules for signing in"), Command: command("user policy", strings.Join(words, " ")),
			run: callingAccounts(a, accountService.SignInPolicySet, request, say("The rules for signing in were changed.")),
		}, nil
	},
}

var checkDirectory = wizard{
	title: "Test a directory", intro: "Every node connects to every server of the directory.", back: backTo("/users"),
	fields: func(a viewRequest, in input) ([]field, error) {
		if in.get("name") != "" {
			return []field{carried(in, "name")}, nil
		}
		res, err := a.console.accountClient(a.User).DirectoryList(a.ctx, connect.NewRequest(&apipb.DirectoryListRequest{}))
		if err != nil {
			return nil, err
		}
		var options []option
		for _, d := range res.Msg.Directories {
			options = append(options, option{Value: d.Name, Text: d.Name})
		}
		return []field{choose(field{Name: "name", Label: "Directory of users", Must: true}, options...)}, nil
	},
	prepare: func(a viewRequest, in input) (plan, error) {
		name := in.get("name")
		accounts := a.console.accountClient(a.User)
		return plan{
			Title: a.T("Test the directory %s?", name), Command: command("directory check", shell.Quote(name)),
			run: func(ctx context.Context, _ service, _ func(phrase)) (outcome, error) {
				res, err := accounts.DirectoryCheck(ctx, connect.NewRequest(&apipb.DirectoryCheckRequest{Directory: name}))
				if err != nil {
					return outcome{}, err
				}
				return outcomeOfCheck(name, res.Msg.Results), nil
			},
		}, nil
	},
}

func outcomeOfCheck(directory string, results []*apipb.DirectoryCheckResult) outcome {
	out := outcome{Text: say("Every node can use every server of %s.", directory)}
	for _, r := range results {
		if r.Problem != "" {
			out.Text = say("Not every node can use every server of %s.", directory)
			out.Partial = true
			out.Facts = append(out.Facts, fact{strings.TrimSpace(r.Node + " " + r.Server), r.Problem})
		}
	}
	return out
}
