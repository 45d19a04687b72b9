package web

import (
	"net/http"
	"strings"

	"quorate/cluster/access"
	"quorate/node/observe/record"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// isAutomatic reports whether a page sends a request by itself: for its updates, for the thumbnail of a screen, or to learn why its
// updates were refused.
func isAutomatic(r *http.Request) bool {
	return r.Method == http.MethodHead || r.URL.Path == "/live" || strings.HasSuffix(r.URL.Path, "/screenshot")
}

// noteActivity postpones the idle timeout of an authenticated request's session, if the user has caused the request.
func (c *Console) noteActivity(r *http.Request) {
	if c.SignIn == nil || isAutomatic(r) {
		return
	}
	if s, token, valid := c.sessionOf(r); valid {
		c.SignIn.UseSession(s.describe(token), r.RemoteAddr, r.UserAgent())
	}
}

// stayActive answers the request with which a page reports that its user types or clicks, for example on the screen of a VM.
func stayActive(w http.ResponseWriter, _ *http.Request, _ kit.User) {
	w.WriteHeader(http.StatusNoContent)
}

// becomeDisplay replaces a session by one for a wall display, which has no idle timeout and can only read.
func (c *Console) becomeDisplay(w http.ResponseWriter, r *http.Request, _ kit.User) {
	if s, _, valid := c.sessionOf(r); valid && !s.Display && c.SignIn != nil {
		s.Display = true
		c.addToRecord(r, record.SignIn, "display", s.User, s.User, nil)
		c.beginSession(w, r, c.Cluster.ConsoleSecret(), s)
	}
	http.Redirect(w, r, "/", http.StatusSeeOther)
}

// asReader returns a caller who sees what another one sees, and may change nothing.
func asReader(by access.Caller) access.Caller {
	if by.Role.Includes(access.Reader) {
		by.Role = access.Reader
	}
	grants := by.Grants.All()
	for i := range grants {
		grants[i].Role = access.Reader
	}
	by.Grants = access.NewGrants(grants...)
	return by
}

// notForDisplays refuses the requests of a wall display, at which anybody may stand.
func (c *Console) notForDisplays(next func(http.ResponseWriter, *http.Request, kit.User)) http.HandlerFunc {
	return c.server.SignedIn(func(w http.ResponseWriter, r *http.Request, u kit.User) {
		if u.Display {
			c.server.RenderError(w, kit.Page{Lang: i18n.LanguageOf(r), Node: c.Node, User: u, Still: true}, kit.ErrRole)
			return
		}
		next(w, r, u)
	})
}
