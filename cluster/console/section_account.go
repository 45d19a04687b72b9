package console

import "net/http"

// accountViews are the pages of users and their sessions.
var accountViews = map[string]view{
	"/account": {"account.html", account},
}

// accountRoutes adds the routes for signing in and out.
func (c *Console) accountRoutes(m *http.ServeMux) {
	m.HandleFunc("GET /signin", c.signinPage)
	m.HandleFunc("POST /signin", c.signin)
	m.HandleFunc("POST /signout", c.signout)
	m.HandleFunc("POST /sessions", c.signedIn(c.endSessions))
}
