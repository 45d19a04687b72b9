package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
)

type accountView struct {
	Grants []*apipb.GrantInfo
	EndsMs int64    // end of the session; 0 if the user signed in with a certificate
	Users  []string // users whose sessions an administrator can end
	// Account is nil for root, and for a user who has only certificates.
	Account     *apipb.AccountInfo
	Fingerprint string
}

// account renders the page that shows the signed-in user and lets the user end sessions.
func account(a viewRequest) error {
	a.Still = true
	v := &accountView{}
	if a.ReadsCluster() {
		v.Grants = append(v.Grants, &apipb.GrantInfo{Role: a.User.role.Word()})
	}
	for _, g := range a.User.grants.All() {
		v.Grants = append(v.Grants, &apipb.GrantInfo{Role: g.Role.Word(), Tag: g.Tag})
	}
	if !a.User.certified {
		v.EndsMs = a.User.ends.UnixMilli()
	}
	a.Health = health{Sign: "well", Title: a.T("You are signed in as %s.", a.User.name)}
	a.View = v
	own, err := a.console.accountClient(a.User).OwnAccount(a.ctx, connect.NewRequest(&apipb.OwnAccountRequest{}))
	if err != nil {
		return err
	}
	v.Account, v.Fingerprint = own.Msg.Account, own.Msg.Fingerprint
	if a.Administers() {
		v.Users, err = usersWithSessions(a)
	}
	return err
}

// usersWithSessions returns the names of all users who may have a session.
func usersWithSessions(a viewRequest) (users []string, err error) {
	if !a.Status.Stale {
		certified, err := certifiedUsers(a)
		if err != nil {
			return nil, err
		}
		accounts, err := listAccounts(a)
		if err != nil {
			return nil, err
		}
		for _, u := range certified {
			users = append(users, u.Name)
		}
		for _, u := range accounts {
			users = append(users, u.Name)
		}
	}
	slices.Sort(users)
	for _, n := range a.Status.Nodes {
		users = append(users, "root@"+n.Name)
	}
	return users, nil
}

// endSessions ends all sessions of a user on all nodes. Administrators may end other users' sessions.
func (c *Console) endSessions(w http.ResponseWriter, r *http.Request, u user) {
	whose := cmp.Or(r.PostFormValue("user"), u.name)
	if whose != u.name && u.role != access.Administrator {
		c.renderError(w, page{Lang: langOf(r), Node: c.Node, User: u, Still: true}, errRole)
		return
	}
	latest := c.ended.firstFree(nil, session{User: whose, Ends: time.Now().Add(sessionTime).Unix()})
	until := time.Unix(latest.Ends+1, 0) // one extra second covers a session that was created right after a sign-out
	c.End(allOf(whose), until)
	c.Cluster.EndElsewhere(allOf(whose), until)
	c.Log.Info("the sessions of a user were ended", zap.String("user", whose), zap.String("by", u.name))
	if whose != u.name {
		setResultCookie(w, translated(langOf(r), "All sessions of %s were ended.", whose))
	}
	http.Redirect(w, r, "/account", http.StatusSeeOther)
}

// languageTime is the lifetime of the language cookie, in seconds.
const languageTime = 365 * 24 * 60 * 60

// chooseLanguage stores the chosen language in a cookie. A value that langOf does not know selects the
// browser's language.
func chooseLanguage(w http.ResponseWriter, r *http.Request) {
	http.SetCookie(w, &http.Cookie{
		Name: langCookie, Value: url.QueryEscape(r.PostFormValue("language")), Path: "/", Secure: true, HttpOnly: true,
		SameSite: http.SameSiteStrictMode, MaxAge: languageTime,
	})
	http.Redirect(w, r, "/account", http.StatusSeeOther)
}
