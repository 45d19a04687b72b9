package web

import (
	"crypto/rand"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"quorate/internal/catalog"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

// claimCookie identifies the one browser that may set up a server that is in no cluster.
const claimCookie = "__Host-quorate-claim"

// showClaim asks for the code. The page has nothing about the server, not even its name.
func (c *Console) showClaim(w http.ResponseWriter, r *http.Request, err error) {
	p := kit.Page{Lang: i18n.LanguageOf(r), Node: "Quorate"}
	if err != nil {
		p.Said = i18n.Sentence(i18n.ErrorText(p.Lang, err))
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(http.StatusForbidden)
	}
	c.server.Render(w, "claim.html", p)
}

func (c *Console) claimServer(w http.ResponseWriter, r *http.Request) {
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	now := time.Now()
	if err := c.codes.mayTry(from, now); err != nil {
		c.showClaim(w, r, err)
		return
	}
	if !c.Cluster.RedeemClaimCode(r.PostFormValue("code")) {
		c.codes.failed(from, now)
		c.showClaim(w, r, catalog.ClaimCodeWrong.Err())
		return
	}
	token := rand.Text()
	if err := c.setup.change(func(s *setupState) {
		s.Claim, s.ClaimedAt = hashOf(token), now
		s.Creating, s.Created = false, false // a server that has a claim code is in no cluster
	}); err != nil {
		c.showClaim(w, r, err)
		return
	}
	c.Log.Info("a browser has claimed this server", zap.String("from", from))
	setClaimCookie(w, token, sessionTime)
	http.Redirect(w, r, "/setup", http.StatusSeeOther)
}

func setClaimCookie(w http.ResponseWriter, token string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: claimCookie, Value: token, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		MaxAge: int(lifetime.Seconds()),
	})
}

// hasClaimed reports whether a request comes from the browser that has entered the latest code. The setup may correct the server's
// clock, so a claim that seems to be in the future is as good as a recent one.
func (s setupState) hasClaimed(r *http.Request) bool {
	k, err := r.Cookie(claimCookie)
	return err == nil && s.Claim != "" && hashOf(k.Value) == s.Claim && time.Since(s.ClaimedAt) < sessionTime
}
