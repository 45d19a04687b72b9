package console

import (
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"quorate/cluster/internal/signin"
)

// credentialFaults repeats the errors of package signin and of the API that users see often, so that they are
// translated.
var credentialFaults = []error{
	fault("the name or the password is wrong, or the user is disabled"),
	fault("the name or the password is wrong, or the directory cannot be reached: local users can still sign in"),
	fault("the code is wrong or was already used: enter the next one, or a recovery code"),
	fault("too many sign-ins have failed: wait 15 minutes, or use a computer from which you have signed in before"),
	fault("too many sign-ins are in progress: try again"),
	fault("your account has no role in this cluster: ask an administrator"),
	fault("this node has no quorum, so only local users can sign in, and not with a recovery code"),
	fault("the current password is wrong"),
	fault("the code is wrong: enter the current one, and check the clock of the phone"),
}

// translatable returns the one of credentialFaults that has the text of err, or else err.
func translatable(err error) error {
	for _, known := range credentialFaults {
		if known.Error() == plain("en", err) {
			return known
		}
	}
	return err
}

const (
	// browserCookie holds a random ID. Failed sign-ins of strangers do not lock out a browser with which the user
	// has signed in before.
	browserCookie = "__Host-quorate-browser"
	browserTime   = 365 * 24 * time.Hour
	maxBrowserID  = 64
)

// originOf returns where a sign-in comes from, and gives the browser an ID if it has none.
func originOf(w http.ResponseWriter, r *http.Request) signin.Origin {
	id := rand.Text()
	if k, err := r.Cookie(browserCookie); err == nil && k.Value != "" && len(k.Value) <= maxBrowserID {
		id = k.Value
	}
	http.SetCookie(w, &http.Cookie{
		Name: browserCookie, Value: id, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		MaxAge: int(browserTime.Seconds()),
	})
	return signin.Origin{Address: r.RemoteAddr, Browser: id}
}

// ticket proves that a user's password was right, while the form asks for the second factor.
type ticket struct {
	Name  string
	Stamp []byte
	Ends  int64 // Unix time
}

const (
	ticketPurpose = "quorate console second factor"
	ticketTime    = 5 * time.Minute
)

var errSlowSignin = fault("the sign-in has taken too long: begin again")

// signinWithPassword handles both steps of a sign-in: the password, and the code of the second factor.
func (c *Console) signinWithPassword(w http.ResponseWriter, r *http.Request, secret []byte) {
	v := signinView{User: r.PostFormValue("user")}
	attempt := signin.Attempt{Origin: originOf(w, r), Name: v.User, Password: r.PostFormValue("password")}
	if r.PostForm.Has("ticket") {
		var t ticket
		if !unseal(secret, ticketPurpose, r.PostFormValue("ticket"), &t) || time.Now().Unix() >= t.Ends {
			c.showSignin(w, r, v, errSlowSignin)
			return
		}
		attempt.Name, attempt.Stamp, attempt.Code = t.Name, t.Stamp, r.PostFormValue("code")
	}
	res, err := c.SignIn.SignIn(r.Context(), attempt)
	switch {
	case err == nil && !res.NeedsCode:
		c.beginSession(w, secret, person{res.User, res.Stamp})
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	case attempt.Stamp != nil && !errors.Is(err, signin.ErrWrong):
		v.Ticket = r.PostFormValue("ticket") // an attempt does not extend its life
	case err == nil:
		v.Ticket = seal(secret, ticketPurpose, ticket{res.User, res.Stamp, time.Now().Add(ticketTime).Unix()})
	}
	c.showSignin(w, r, v, err)
}
