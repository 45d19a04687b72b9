package web

import (
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"quorate/node/users/signin"
	"quorate/ui/console/kit"
)

// sessionTime is the lifetime of a session.
const sessionTime = signin.SessionTime

// cookie names the session. Browsers accept the prefix only over TLS and for this host alone (RFC 6265bis,
// section 4.1.3.2).
const cookie = "__Host-quorate"

// session is what the cookie contains, signed.
type session struct {
	User        string `json:"u"`
	Certificate []byte `json:"c,omitempty"` // see person
	Ends        int64  `json:"e"`           // Unix time
	Began       int64  `json:"b,omitempty"` // Unix time; older versions leave it out
	Nonce       string `json:"r,omitempty"` // distinguishes the sessions of one second
	// The other fields are those of signin.Session.
	NewestNode  uint64 `json:"n,omitempty"`
	Display     bool   `json:"d,omitempty"`
	Provisional bool   `json:"p,omitempty"`
}

// describe returns the session of a token for package signin.
func (s session) describe(token string) signin.Session {
	return signin.Session{
		ID: hashOf(token), User: s.User, Credential: s.Certificate, Since: s.since(), Until: time.Unix(s.Ends, 0),
		NewestNode: s.NewestNode, Display: s.Display, Provisional: s.Provisional,
	}
}

// since returns the time of the sign-in.
func (s session) since() time.Time {
	if s.Began == 0 {
		return time.Unix(s.Ends, 0).Add(-sessionTime)
	}
	return time.Unix(s.Began, 0)
}

const sessionPurpose = "quorate console session"

// sign returns the token for a session, which only holders of the secret can create.
func sign(secret []byte, s session) string { return seal(secret, sessionPurpose, s) }

// seal returns a signed token that is valid for one purpose. It does not hide the value.
func seal(secret []byte, purpose string, value any) string {
	body, err := json.Marshal(value)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return base64.RawURLEncoding.EncodeToString(body) + "." + base64.RawURLEncoding.EncodeToString(mac(secret, purpose, body))
}

// unseal reads the value of a token from seal, unless the token is forged.
func unseal(secret []byte, purpose, token string, value any) bool {
	head, tail, _ := strings.Cut(token, ".")
	// A token must have only one spelling, because a session is ended by the hash of its token.
	body, err := base64.RawURLEncoding.Strict().DecodeString(head)
	sum, err2 := base64.RawURLEncoding.Strict().DecodeString(tail)
	return err == nil && err2 == nil && len(secret) > 0 && hmac.Equal(sum, mac(secret, purpose, body)) && json.Unmarshal(body, value) == nil
}

func mac(secret []byte, purpose string, body []byte) []byte {
	h := hmac.New(sha256.New, derived(secret, purpose))
	h.Write(body)
	return h.Sum(nil)
}

// derived returns a key of 32 bytes for one purpose.
func derived(secret []byte, purpose string) []byte {
	key, err := hkdf.Key(sha256.New, secret, nil, purpose, sha256.Size)
	if err != nil {
		panic(err) // fails only for a length that SHA-256 cannot produce
	}
	return key
}

// verify returns the session of a token, unless the token is forged or expired.
func verify(secret []byte, text string, now time.Time) (s session, valid bool) {
	valid = unseal(secret, sessionPurpose, text, &s) && signin.InTime(s.since(), now)
	return s, valid
}

// beginSession signs a browser in, in place of the session that it has. It adds the expiry to s.
func (c *Console) beginSession(w http.ResponseWriter, r *http.Request, secret []byte, s session) {
	c.endSession(r)
	s = c.startingNow(s)
	token := sign(secret, s)
	if c.SignIn != nil {
		c.SignIn.UseSession(s.describe(token), r.RemoteAddr, r.UserAgent())
		c.SignIn.Record(r.Context())
	}
	setCookie(w, token, sessionTime)
}

// startingNow completes a new session. It expires after all sessions of its user that were ended, even in this second.
func (c *Console) startingNow(s session) session {
	s.Nonce = rand.Text()
	s.Began = time.Now().Unix()
	s.Ends = s.since().Add(sessionTime).Unix()
	if c.SignIn != nil {
		next := c.SignIn.NewSession(s.User)
		s.Ends = next.Until.Unix()
		s.NewestNode = next.NewestNode
	}
	s.Ends = max(s.Ends, c.ended.allUntil(s.User)+1)
	return s
}

// endSession ends the session of a request on all nodes, so that a copy of the cookie is useless.
func (c *Console) endSession(r *http.Request) {
	if s, token, valid := c.sessionOf(r); valid {
		c.endEverywhere(r.Context(), token, time.Unix(s.Ends, 0))
	}
}

// endEverywhere is like End, for all nodes. They are told directly, which needs no quorum, and through the database, which also
// reaches those that are down or added later.
func (c *Console) endEverywhere(ctx context.Context, session string, until time.Time) {
	c.End(session, until)
	c.Cluster.EndElsewhere(session, until)
	if c.SignIn != nil {
		c.SignIn.Record(ctx)
	}
}

var errOver = errors.New("the session has expired")

// authenticate returns the user of a request, identified by the session cookie or else by the client
// certificate.
func (c *Console) authenticate(r *http.Request) (kit.User, error) {
	secret := c.Cluster.ConsoleSecret()
	if secret == nil {
		return kit.User{}, errNoCluster
	}
	k, err := r.Cookie(cookie)
	if err != nil {
		by, err := c.Cluster.Certified(r)
		if err == nil && !by.IsUser() {
			err = errOver
		}
		return kit.User{Name: by.User, Role: by.Role, Grants: by.Grants, Certified: true, Address: r.RemoteAddr, Owner: by.Owner}, err
	}
	s, is := verify(secret, k.Value, time.Now())
	if !is || c.ended.has(hashOf(k.Value), s) {
		return kit.User{}, errOver
	}
	if c.SignIn != nil {
		if err := c.SignIn.CheckSession(s.describe(k.Value)); err != nil {
			return kit.User{}, err
		}
	}
	by, err := c.Cluster.SessionCaller(s.User, s.Certificate)
	if s.Display {
		by = asReader(by)
	}
	ends := s.since().Add(sessionTime)
	return kit.User{
		Name: s.User, Role: by.Role, Grants: by.Grants, Ends: ends, Session: hashOf(k.Value), Display: s.Display, Address: r.RemoteAddr,
		Owner: by.Owner && !s.Display,
	}, err
}

// sessionOf returns the session in the cookie of a request, with its token. It may have been ended.
func (c *Console) sessionOf(r *http.Request) (s session, token string, valid bool) {
	k, err := r.Cookie(cookie)
	if err != nil {
		return s, "", false
	}
	s, valid = verify(c.Cluster.ConsoleSecret(), k.Value, time.Now())
	return s, k.Value, valid
}

// setCookie gives the cookie a lifetime and no date, since the clocks of node and browser may differ. A negative one deletes it.
func setCookie(w http.ResponseWriter, value string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{
		Name: cookie, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		MaxAge: int(lifetime.Seconds()),
	})
}
