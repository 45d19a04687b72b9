package console

import (
	"cmp"
	"context"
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
	HasPassword bool
	IdleMinutes int64 // 0: this session has no idle timeout
	Display     bool  // this is the session of a wall display
	// Sessions are the user's sessions and access files, and Current is the ID of this session.
	Sessions []*apipb.SessionInfo
	Current  string
}

// sessionListTime is how long the account page waits for the list of sessions, without which it is still useful.
const sessionListTime = 3 * time.Second

// ownSessions returns nil if there is no quorum.
func ownSessions(a viewRequest) []*apipb.SessionInfo {
	if a.Status.Stale || a.User.display {
		return nil
	}
	ctx, cancel := context.WithTimeout(a.ctx, sessionListTime)
	defer cancel()
	res, err := a.console.accountClient(a.User).SessionList(ctx, connect.NewRequest(&apipb.SessionListRequest{}))
	if err != nil {
		a.console.Log.Warn("cannot list the sessions of a user", zap.String("user", a.User.name), zap.Error(err))
		return nil
	}
	return res.Msg.Sessions
}

// endOwnSession ends one session or access file of the user.
func (c *Console) endOwnSession(w http.ResponseWriter, r *http.Request, u user) {
	ctx, cancel := context.WithTimeout(r.Context(), viewTime)
	defer cancel()
	request := &apipb.SessionEndRequest{Ids: []string{r.PostFormValue("id")}}
	if _, err := c.accountClient(u).SessionEnd(ctx, connect.NewRequest(request)); err != nil {
		c.renderError(w, page{Lang: langOf(r), Node: c.Node, User: u, Still: true}, err)
		return
	}
	lang := langOf(r)
	setResultCookie(w, translated(lang, "That session or access file no longer works."))
	http.Redirect(w, r, "/account", http.StatusSeeOther)
}

// account renders the page that shows the signed-in user and lets the user end sessions.
func account(a viewRequest) error {
	a.Still = true
	v := &accountView{Display: a.User.display, Current: a.User.session, Sessions: ownSessions(a)}
	if a.console.sessions != nil && !a.User.certified && !v.Display {
		v.IdleMinutes = int64(a.console.sessions.IdleTimeout().Minutes())
	}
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
	v.HasPassword = hasPassword(own.Msg)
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
	latest := c.startingNow(session{User: whose})
	until := time.Unix(latest.Ends+1, 0) // one extra second covers a session that was created right after a sign-out
	c.endEverywhere(r.Context(), allOf(whose), until)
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
