package web

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"quorate/cluster/access/credential"
	"quorate/node/users/signin"
	"quorate/ui/console/i18n"
)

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

// ticket proves that a user's first factor was right, while the form asks for the second factor.
type ticket struct {
	Name   string
	Stamp  []byte
	Ends   int64  // Unix time
	Typed  string `json:",omitempty"` // the name as it was typed, by which failures are counted
	NewKey string `json:",omitempty"` // the key of the second factor that the user has to set up
}

const (
	ticketPurpose = "quorate console second factor"
	ticketTime    = 5 * time.Minute
	// enrolmentTime allows for installing an authenticator app.
	enrolmentTime = 15 * time.Minute
)

var errSlowSignin = i18n.Fault("the sign-in has taken too long: begin again")

// signinWithPassword handles both steps of a sign-in: the password, and the code of the second factor.
func (c *Console) signinWithPassword(w http.ResponseWriter, r *http.Request, secret []byte) {
	v := signinView{User: r.PostFormValue("user")}
	attempt := signin.Attempt{Origin: originOf(w, r), Name: v.User, Password: r.PostFormValue("password")}
	var t ticket
	if r.PostForm.Has("ticket") {
		if !unseal(secret, ticketPurpose, r.PostFormValue("ticket"), &t) || time.Now().Unix() >= t.Ends {
			c.showSignin(w, r, v, errSlowSignin)
			return
		}
		attempt = signin.Attempt{
			Origin: attempt.Origin, Name: cmp.Or(t.Typed, t.Name), User: t.Name, Stamp: t.Stamp, NewKey: t.NewKey, Code: r.PostFormValue("code"),
		}
	}
	res, err := c.SignIn.SignIn(r.Context(), attempt)
	switch {
	case err == nil && res.SignedIn():
		c.beginSession(w, r, secret, session{User: res.User, Certificate: res.Stamp, Provisional: res.Provisional})
		if res.RecoveryCodes != nil {
			c.showSignin(w, r, signinView{Factor: &credentialView{RecoveryCodes: res.RecoveryCodes}}, nil)
			return
		}
		http.Redirect(w, r, c.server.TakeDestination(w, r), http.StatusSeeOther)
	case attempt.Stamp != nil && !errors.Is(err, signin.ErrWrong):
		c.askSecondFactor(w, r, secret, t, err) // an attempt does not extend the life of the ticket
	case err == nil:
		c.askSecondFactor(w, r, secret, newTicket(res, attempt.Name), nil)
	default:
		c.showSignin(w, r, v, err)
	}
}

func newTicket(res signin.Result, typedName string) ticket {
	t := ticket{Name: res.User, Stamp: res.Stamp, Typed: typedName, Ends: time.Now().Add(ticketTime).Unix()}
	if res.NeedsEnrolment {
		t.NewKey = credential.NewKey()
		t.Ends = time.Now().Add(enrolmentTime).Unix()
	}
	return t
}

// askSecondFactor shows the second step of a sign-in, with the reason why it has failed before, if it has.
func (c *Console) askSecondFactor(w http.ResponseWriter, r *http.Request, secret []byte, t ticket, failure error) {
	v := signinView{Ticket: seal(secret, ticketPurpose, t)}
	if t.NewKey != "" {
		picture, err := qrOf(credential.KeyURL(t.NewKey, c.SignIn.Methods().Cluster, t.Name))
		if err != nil {
			c.showSignin(w, r, signinView{}, err)
			return
		}
		v.Factor = &credentialView{Key: t.NewKey, QR: picture}
	}
	c.showSignin(w, r, v, failure)
}
