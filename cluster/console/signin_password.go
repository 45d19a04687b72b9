package console

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"time"

	"quorate/cluster/console/internal/i18n"
	"quorate/cluster/internal/signin"
	"quorate/cluster/internal/signin/credential"
)

// credentialFaults repeats the errors of package signin and of the API that users see often, so that they are
// translated.
var credentialFaults = []error{
	i18n.Fault("the name or the password is wrong, or the user is disabled"),
	i18n.Fault("the name or the password is wrong, or the directory cannot be reached: local users can still sign in, " +
		"and users of another directory with its name in front of theirs"),
	i18n.Fault("the code is wrong or was already used: enter the next one, or a recovery code"),
	i18n.Fault("too many sign-ins have failed: wait 15 minutes, or use a computer from which you have signed in before"),
	i18n.Fault("too many sign-ins are in progress: try again"),
	i18n.Fault("your account has no role in this cluster: ask an administrator"),
	i18n.Fault("this node has no quorum, so only local users can sign in, and not with a recovery code"),
	i18n.Fault("the current password is wrong"),
	i18n.Fault("the code is wrong: enter the current one, and check the clock of the phone"),
	i18n.Fault("your second factor is locked after too many wrong codes: enter a recovery code, or have an " +
		"administrator or root on a node run `clusterctl user set NAME --unlock`"),
	i18n.Fault("your password has expired or must be changed: change it in the directory first"),
	i18n.Fault("the directory does not let you sign in at this time or from here: ask its administrator"),
	i18n.Fault("the password is one of the most common ones: choose another, for example several unrelated words"),
	i18n.Fault("the password is easy to guess from the name of the user, the cluster, a role or this product: choose another"),
	i18n.Fault("changing the second factor needs a code of the current one, or a recovery code"),
	i18n.Fault("your role needs a second factor: you can replace it, but not remove it"),
}

// translatable returns the one of credentialFaults that has the text of err, or else err.
func translatable(err error) error {
	for _, known := range credentialFaults {
		if known.Error() == i18n.ErrorText("en", err) {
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
		http.Redirect(w, r, "/", http.StatusSeeOther)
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
