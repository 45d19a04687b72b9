package console

import (
	"cmp"
	"slices"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

type usersView struct {
	Accounts    []*apipb.AccountInfo
	Certified   []certifiedUser
	Directories []*apipb.DirectoryInfo
	Policy      *apipb.SignInPolicyInfo
	// NeedsRoot means that there is no local administrator yet, whom only root can add.
	NeedsRoot bool
}

// IdleMinutes returns the idle timeout of sessions, or 0.
func (v usersView) IdleMinutes() int64 { return v.Policy.IdleMs / time.Minute.Milliseconds() }

// certifiedUser is a user who has access files from `clusterctl user add`.
type certifiedUser struct {
	Name    string
	Grants  []*apipb.GrantInfo
	UntilMs int64 // of the latest certificate
}

// RoleTexts describes each role of a user.
func (p page) RoleTexts(grants []*apipb.GrantInfo) (texts []string) {
	for _, g := range grants {
		if g.Tag == "" {
			texts = append(texts, p.roleWord(g.Role))
		} else {
			texts = append(texts, p.T("%s for the tag %s", p.roleWord(g.Role), g.Tag))
		}
	}
	if texts == nil {
		return []string{p.T("no role")}
	}
	return texts
}

func (p page) roleWord(role string) string {
	words := map[string]phrase{"reader": say("reader"), "operator": say("operator"), "admin": say("admin")}
	return cmp.Or(words[role].in(p.Lang), role)
}

func isLocalAdministrator(a *apipb.AccountInfo) bool {
	return isLocal(a) && !a.Disabled &&
		slices.ContainsFunc(a.Grants, func(g *apipb.GrantInfo) bool { return g.Tag == "" && g.Role == "admin" })
}

func listAccounts(a viewRequest) ([]*apipb.AccountInfo, error) {
	res, err := a.console.accountClient(a.User).AccountList(a.ctx, connect.NewRequest(&apipb.AccountListRequest{}))
	if err != nil {
		return nil, err
	}
	return res.Msg.Accounts, nil
}

// certifiedUsers returns the users who have certificates that belong to no account, sorted by name.
func certifiedUsers(a viewRequest) (users []certifiedUser, err error) {
	res, err := a.api.ConfigList(a.ctx, connect.NewRequest(&apipb.ConfigListRequest{}))
	if err != nil {
		return nil, err
	}
	for _, c := range res.Msg.Administrators {
		if c.Login {
			continue
		}
		u := certifiedUser{c.User, c.Grants, c.UntilMs}
		if c.Role != "none" {
			u.Grants = slices.Insert(u.Grants, 0, &apipb.GrantInfo{Role: c.Role})
		}
		users = append(users, u)
	}
	slices.SortFunc(users, func(a, b certifiedUser) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.UntilMs, a.UntilMs))
	})
	return slices.CompactFunc(users, func(a, b certifiedUser) bool { return a.Name == b.Name }), nil
}

// usersPage renders the users of all kinds, and the directories with their groups.
func usersPage(a viewRequest) (err error) {
	if !a.Administers() {
		return errRole
	}
	if a.Status.Stale {
		a.Health = health{Sign: "risk", Title: a.T("Users cannot be shown or changed without quorum.")}
		return nil
	}
	v := &usersView{}
	if v.Accounts, err = listAccounts(a); err != nil {
		return err
	}
	if v.Certified, err = certifiedUsers(a); err != nil {
		return err
	}
	directories, err := a.console.accountClient(a.User).DirectoryList(a.ctx, connect.NewRequest(&apipb.DirectoryListRequest{}))
	if err != nil {
		return err
	}
	if v.Policy, err = signInPolicy(a); err != nil {
		return err
	}
	v.Directories, v.NeedsRoot = directories.Msg.Directories, !slices.ContainsFunc(v.Accounts, isLocalAdministrator)
	a.View, a.Health = v, health{Sign: "well", Title: a.T("Users")}
	if v.NeedsRoot {
		a.Health.Texts = []string{
			a.T("There is no local administrator, who can sign in while the directory is down. Root on a node adds the first one:"),
			"`clusterctl user add NAME --role admin --ask-password`",
		}
		return nil
	}
	a.offer("user-add")
	return nil
}
