package console

import (
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"
)

// sessionTime is the lifetime of a session.
const sessionTime = 12 * time.Hour

// cookie names the session. Browsers accept the prefix only over TLS and for this host alone (RFC 6265bis,
// section 4.1.3.2).
const cookie = "__Host-quorate"

// session is what the cookie contains, signed.
type session struct {
	User        string `json:"u"`
	Certificate []byte `json:"c,omitempty"` // see person
	Ends        int64  `json:"e"`           // Unix time
}

// sign returns the token for a session, which only holders of the secret can create.
func sign(secret []byte, s session) string {
	body, err := json.Marshal(s)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return base64.RawURLEncoding.EncodeToString(body) + "." + base64.RawURLEncoding.EncodeToString(mac(secret, body))
}

func mac(secret, body []byte) []byte {
	h := hmac.New(sha256.New, derived(secret, "quorate console session"))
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
func verify(secret []byte, text string, now time.Time) (session, bool) {
	head, tail, _ := strings.Cut(text, ".")
	body, err := base64.RawURLEncoding.DecodeString(head)
	sum, err2 := base64.RawURLEncoding.DecodeString(tail)
	var s session
	if err != nil || err2 != nil || len(secret) == 0 || !hmac.Equal(sum, mac(secret, body)) || json.Unmarshal(body, &s) != nil {
		return s, false
	}
	return s, now.Unix() < s.Ends
}

var errOver = errors.New("the session has expired")

// authenticate returns the user of a request, identified by the session cookie or else by the client
// certificate.
func (c *Console) authenticate(r *http.Request) (user, error) {
	secret := c.Cluster.ConsoleSecret()
	if secret == nil {
		return user{}, errNoCluster
	}
	k, err := r.Cookie(cookie)
	if err != nil {
		by, err := c.Cluster.Certified(r)
		if err == nil && !by.IsUser() {
			err = errOver
		}
		return user{name: by.User, role: by.Role, grants: by.Grants, certified: true}, err
	}
	s, is := verify(secret, k.Value, time.Now())
	if !is || c.ended.has(k.Value, s) {
		return user{}, errOver
	}
	role, err := c.Cluster.RoleOf(s.User, s.Certificate)
	return user{name: s.User, role: role, ends: time.Unix(s.Ends, 0)}, err
}

// signedIn passes requests of signed-in users to next, and redirects others to the sign-in page.
func (c *Console) signedIn(next func(http.ResponseWriter, *http.Request, user)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		u, err := c.authenticate(r)
		if err != nil && r.URL.Path == "/live" {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		if err != nil {
			http.Redirect(w, r, "/signin", http.StatusSeeOther)
			return
		}
		next(w, r, u)
	}
}

func setCookie(w http.ResponseWriter, value string, ends time.Time) {
	http.SetCookie(w, &http.Cookie{
		Name: cookie, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode, Expires: ends,
	})
}
