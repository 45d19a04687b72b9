package web

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"

	"quorate/node/users/signin"
	"quorate/node/users/signin/oidc"
	"quorate/ui/console/i18n"
)

const (
	// callbackPath is where an OpenID Connect provider sends the browser back to.
	callbackPath = "/signin/callback"
	// flowCookie keeps the state, the nonce and the PKCE verifier of a sign-in, so that any node can finish it.
	flowCookie  = "__Host-quorate-flow"
	flowPurpose = "quorate console provider"
	flowTime    = 15 * time.Minute
)

type pendingFlow struct {
	oidc.Flow
	Ends int64 // Unix time
	// Trial shows the result instead of beginning a session.
	Trial bool
}

// setFlowCookie uses SameSite=Lax, because the browser returns from another site. It sets a lifetime and no date, since the clocks of
// node and browser may differ. A negative one deletes the cookie.
func setFlowCookie(w http.ResponseWriter, value string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: flowCookie, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		MaxAge: int(lifetime.Seconds()),
	})
}

// goToProvider begins a sign-in with OpenID Connect. A link leads here and not a form, because the policy
// form-action would block the redirect.
func (c *Console) goToProvider(w http.ResponseWriter, r *http.Request) {
	c.beginFlow(w, r, false)
}

func (c *Console) beginFlow(w http.ResponseWriter, r *http.Request, trial bool) {
	secret := c.Cluster.ConsoleSecret()
	if secret == nil || c.SignIn == nil {
		c.showSignin(w, r, signinView{}, errNoCluster)
		return
	}
	flow, address, err := c.SignIn.BeginWithProvider(r.Context(), r.URL.Query().Get("name"), "https://"+r.Host+callbackPath)
	if err != nil {
		c.showSignin(w, r, signinView{}, err)
		return
	}
	ends := time.Now().Add(flowTime)
	setFlowCookie(w, seal(secret, flowPurpose, pendingFlow{flow, ends.Unix(), trial}), flowTime)
	http.Redirect(w, r, address, http.StatusSeeOther)
}

func (c *Console) returnFromProvider(w http.ResponseWriter, r *http.Request) {
	secret, q := c.Cluster.ConsoleSecret(), r.URL.Query()
	var pending pendingFlow
	k, err := r.Cookie(flowCookie)
	if err != nil || c.SignIn == nil || !unseal(secret, flowPurpose, k.Value, &pending) || time.Now().Unix() >= pending.Ends ||
		q.Get("state") != pending.State {
		c.showSignin(w, r, signinView{}, errSlowSignin)
		return
	}
	setFlowCookie(w, "", -time.Second)
	if !pending.IsResponseOfIssuer(q) {
		c.Log.Warn("the response to a sign-in does not name the provider that was asked", zap.String("directory", pending.Directory),
			zap.String("iss", fmt.Sprintf("%.200s", q.Get("iss"))))
		c.showSignin(w, r, signinView{}, i18n.Fault("the response is not from the provider %s: begin again", pending.Directory))
		return
	}
	if refusal := q.Get("error"); refusal != "" {
		text := fmt.Sprintf("%.60s %.300s", refusal, q.Get("error_description"))
		c.showSignin(w, r, signinView{}, i18n.Fault("the provider has refused the sign-in: %s", strings.TrimSpace(text)))
		return
	}
	if pending.Trial {
		c.showTrial(w, r, pending.Flow)
		return
	}
	res, err := c.SignIn.FinishWithProvider(r.Context(), signin.Origin{Address: r.RemoteAddr}, pending.Flow, q.Get("state"), q.Get("code"))
	if err != nil {
		c.showSignin(w, r, signinView{}, err)
		return
	}
	if !res.SignedIn() {
		c.askSecondFactor(w, r, secret, newTicket(res, ""), nil)
		return
	}
	c.beginSession(w, r, secret, session{User: res.User, Certificate: res.Stamp})
	// A redirect would still be part of the provider's navigation, in which browsers omit the session's
	// SameSite=Strict cookie.
	w.Header().Set("Refresh", "0; url="+c.server.TakeDestination(w, r))
	c.showSignin(w, r, signinView{Done: true}, nil)
}
