package console

import (
	"net/http"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb/apipbconnect"
)

// accountViews are the pages of users and their sessions.
var accountViews = map[string]view{
	"/account": {"account.html", account},
	"/users":   {"users.html", usersPage},
}

func accountWizards() map[string]wizard {
	return map[string]wizard{
		"user-add":           addUser,
		"user-roles":         setUserRoles,
		"user-password":      resetUserPassword,
		"user-disable":       disableUser,
		"user-enable":        enableUser,
		"user-remove":        removeUser,
		"user-second-factor": resetSecondFactor,
		"sign-in-policy":     setSignInPolicy,
		"directory-check":    checkDirectory,
	}
}

// accountRoutes adds the routes for signing in and out, and for the user's own credentials.
func (c *Console) accountRoutes(m *http.ServeMux) {
	m.HandleFunc("GET /signin", c.signinPage)
	m.HandleFunc("POST /signin", c.signin)
	m.HandleFunc("GET /signin/provider", c.goToProvider)
	m.HandleFunc("GET "+callbackPath, c.returnFromProvider)
	m.HandleFunc("POST /signout", c.signout)
	m.HandleFunc("POST /sessions", c.notForDisplays(c.endSessions))
	m.HandleFunc("POST /sessions/end", c.notForDisplays(c.endOwnSession))
	m.HandleFunc("POST /sessions/display", c.signedIn(c.becomeDisplay))
	m.HandleFunc("POST /sessions/active", c.signedIn(stayActive))
	for _, method := range []string{"GET ", "POST "} {
		m.HandleFunc(method+"/account/password", c.notForDisplays(c.passwordPage))
		m.HandleFunc(method+"/account/second-factor", c.notForDisplays(c.secondFactorPage))
	}
}

type accountService = apipbconnect.AccountServiceClient

// accountClient calls the account service of this node as a user.
func (c *Console) accountClient(u user) accountService {
	who := func(*http.Request) (access.Caller, error) { return u.caller(), nil }
	return apipbconnect.NewAccountServiceClient(&http.Client{Transport: local{access.Guard(c.Cluster.Services(), who)}}, "http://clusterd")
}
