package web

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/access"
	"quorate/node/observe/record"
	"quorate/node/users/signin"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// Issue returns a sign-in code for the caller, and its expiry.
func (c *Console) Issue(by access.Caller, node string) (code string, until time.Time) {
	p := person{Name: by.AskedBy(node)}
	if by.Certificate != nil {
		hash := sha256.Sum256(by.Certificate.Raw)
		p.Certificate = hash[:]
	}
	now := time.Now()
	return c.codes.issue(p, now), now.Add(codeTime)
}

// Redeem returns the user of a code that this node issued.
func (c *Console) Redeem(code string) (user string, certificate []byte, err error) {
	p, err := c.codes.redeem(code, time.Now())
	return p.Name, p.Certificate, err
}

// End revokes a session that would have expired at until.
func (c *Console) End(session string, until time.Time) {
	if err := c.ended.add(session, until); err != nil {
		c.Log.Error("cannot store an ended session; it will be valid again after a restart of clusterd", zap.Error(err))
	}
}

func (c *Console) signinPage(w http.ResponseWriter, r *http.Request) {
	if c.Cluster.ConsoleSecret() == nil {
		http.Redirect(w, r, "/setup", http.StatusSeeOther)
		return
	}
	c.showSignin(w, r, signinView{WithCode: r.URL.Query().Get("with") == "code"}, nil)
}

// signinView is a step of a sign-in.
type signinView struct {
	signin.Methods
	WithCode bool   // the user has chosen to enter a code from clusterctl
	User     string // as typed
	Ticket   string // set if the form asks for the second factor
	// Factor is set if the form sets up the second factor, or shows its recovery codes.
	Factor *credentialView
	Done   bool
}

// AsksPassword reports whether the form asks for a name and a password.
func (v signinView) AsksPassword() bool { return v.Passwords && !v.WithCode }

func (c *Console) showSignin(w http.ResponseWriter, r *http.Request, v signinView, err error) {
	if c.SignIn != nil {
		v.Methods = c.SignIn.Methods()
	}
	p := kit.Page{Node: c.Node, Lang: i18n.LanguageOf(r), View: v}
	if err != nil {
		p.Said = i18n.Sentence(i18n.ErrorText(p.Lang, err))
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusForbidden)
	}
	c.server.Render(w, "signin.html", p)
}

// elsewhereTime is the timeout for redeeming a code on other nodes.
const elsewhereTime = 5 * time.Second

func (c *Console) signin(w http.ResponseWriter, r *http.Request) {
	secret := c.Cluster.ConsoleSecret()
	if secret == nil {
		c.showClaim(w, r, errNoCluster)
		return
	}
	code := r.PostFormValue("code")
	if c.SignIn != nil && (r.PostForm.Has("user") || r.PostForm.Has("ticket")) {
		c.signinWithPassword(w, r, secret)
		return
	}
	p, err := c.redeemCode(r, code, time.Now())
	if err == nil {
		_, err = c.Cluster.SessionCaller(p.Name, p.Certificate)
	}
	c.addToRecord(r, record.SignIn, "code", p.Name, p.Name, err)
	if err != nil {
		c.showSignin(w, r, signinView{WithCode: true}, err)
		return
	}
	c.beginSession(w, r, secret, session{User: p.Name, Certificate: p.Certificate})
	http.Redirect(w, r, c.server.TakeDestination(w, r), http.StatusSeeOther)
}

// redeemCode returns the user of a code that this or another node issued.
func (c *Console) redeemCode(r *http.Request, code string, now time.Time) (person, error) {
	// A valid code of this node is always accepted, even if the address is rate limited.
	if p, err := c.codes.redeem(code, now); err == nil {
		return p, nil
	}
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	if err := c.codes.mayTry(from, now); err != nil {
		return person{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), elsewhereTime)
	defer cancel()
	name, certificate, err := c.Cluster.RedeemElsewhere(ctx, code)
	if err != nil {
		c.codes.failed(from, now)
		return person{}, errCode
	}
	return person{name, certificate}, nil
}

func (c *Console) signout(w http.ResponseWriter, r *http.Request) {
	if u, err := c.authenticate(r); err == nil && !u.Certified {
		c.addToRecord(r, record.SignOut, "session", u.Name, u.Name, nil)
	}
	c.endSession(r)
	setCookie(w, "", -time.Second)
	http.Redirect(w, r, "/signin", http.StatusSeeOther)
}
