package clusterd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"

	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
)

const clientSecret = "client-secret-52d9"

// provider is an OpenID Connect provider that demands PKCE, and signs in every browser that follows its link.
type provider struct {
	*httptest.Server
	key *ecdsa.PrivateKey

	mu      sync.Mutex
	pending map[string]url.Values // the requests, by their unused codes
	changes map[string]any        // of the next ID tokens; "key" replaces the signing key
}

func newSigningKey(t *testing.T) *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	return key
}

// addProvider starts a provider, and adds it as the directory entra.
func (a *accountNode) addProvider() *provider {
	p := &provider{key: newSigningKey(a.t), pending: map[string]url.Values{}}
	discovery := &oidctest.Server{
		PublicKeys: []oidctest.PublicKey{{PublicKey: p.key.Public(), KeyID: "1", Algorithm: "ES256"}}, Algorithms: []string{"ES256"},
	}
	mux := http.NewServeMux()
	mux.Handle("/", discovery)
	mux.HandleFunc("/auth", p.authorize)
	mux.HandleFunc("/token", p.exchange)
	p.Server = httptest.NewTLSServer(mux)
	a.t.Cleanup(p.Close)
	discovery.SetIssuer(p.URL)
	_, err := a.addDirectory(&apipb.DirectoryInfo{
		Name: "entra", Issuer: p.URL + "/.well-known/openid-configuration", ClientId: "quorate", GroupsClaim: "access.roles",
	}, clientSecret, string(trust.EncodeCertificates(p.Certificate().Raw)))
	must(a.t, err)
	must(a.t, a.grant("entra", "Web.Admin", "admin:web"))
	return p
}

func (p *provider) authorize(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q, code := r.URL.Query(), rand.Text()
	p.pending[code] = q
	back := q.Get("redirect_uri") + "?" + url.Values{"code": {code}, "state": {q.Get("state")}}.Encode()
	fmt.Fprintf(w, `<html><a href="%s">Accept</a></html>`, html.EscapeString(back))
}

func (p *provider) exchange(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.pending[r.PostFormValue("code")]
	delete(p.pending, r.PostFormValue("code"))
	w.Header().Set("Content-Type", "application/json")
	if _, secret, _ := r.BasicAuth(); secret != clientSecret || q.Get("code_challenge_method") != "S256" ||
		q.Get("code_challenge") != oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error": "invalid_grant", "error_description": "not with %s"}`, clientSecret)
		return
	}
	claims := map[string]any{
		"iss": p.URL, "aud": "quorate", "sub": "1", "exp": time.Now().Add(time.Hour).Unix(), "nonce": q.Get("nonce"),
		"preferred_username": "anna", "access": map[string]any{"roles": []string{"Other", "Web.Admin"}}, "key": p.key,
	}
	maps.Copy(claims, p.changes)
	key := claims["key"]
	delete(claims, "key")
	text, _ := json.Marshal(claims) // texts and numbers always marshal
	fmt.Fprintf(w, `{"access_token": "a", "token_type": "Bearer", "id_token": %q}`, oidctest.SignIDToken(key, "1", "ES256", string(text)))
}

func (p *provider) change(claims map[string]any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changes = claims
}

// atProvider begins a sign-in, and returns the path with which the provider would send the browser back.
func (v *visitor) atProvider() string {
	v.a.t.Helper()
	link := regexp.MustCompile(`href="([^"]*)"`).FindStringSubmatch(v.open("/signin/provider?name=entra").sees("Accept").page)[1]
	return strings.TrimPrefix(html.UnescapeString(link), v.a.url)
}

func TestOpenIDConnect(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	p := a.addProvider()
	v := a.visit().open("/signin").sees("Continue with entra")
	back := v.atProvider()
	a.visit().open(back).sees("begin again")
	other := a.visit()
	other.atProvider()
	other.open(back).sees("begin again")
	v.open(back).open("/account").sees(`signed in as entra\anna`).sees("admin for the tag web")
	v.open("/users").sees("Your role does not allow this")

	// A stolen code is useless without the PKCE verifier of the browser for which it was issued.
	code := regexp.MustCompile(`code=\w+`)
	other.open(code.ReplaceAllString(other.atProvider(), code.FindString(a.visit().atProvider()))).sees("invalid_grant")
	other.open(code.ReplaceAllString(other.atProvider(), "error=access_denied")).sees("The provider has refused the sign-in: access_denied")
	for _, c := range []struct {
		claims map[string]any
		want   string
	}{
		{map[string]any{"nonce": "another"}, "belongs to another sign-in"},
		{map[string]any{"aud": "another"}, "not valid"},
		{map[string]any{"iss": "https://another.test"}, "not valid"},
		{map[string]any{"exp": 1}, "not valid"},
		{map[string]any{"key": newSigningKey(t)}, "not valid"},
		{map[string]any{"azp": "another"}, "another client"},
		{map[string]any{"sub": "2", "preferred_username": "ANNA"}, "another user of the directory"},
		{map[string]any{"sub": "2", "preferred_username": "an\u202ena"}, "invisible characters"},
		{map[string]any{"sub": "2", "preferred_username": nil}, "--name-claim"},
		{map[string]any{"sub": "2", "preferred_username": "ben", "access": nil}, "no role"},
	} {
		p.change(c.claims)
		other.open(other.atProvider()).sees(c.want)
		if other.isSignedIn() {
			t.Fatalf("an ID token with %v has signed a user in", c.claims)
		}
	}
	p.change(map[string]any{"sub": "3", "preferred_username": "root@s1"})
	other.open(other.atProvider()).open("/users").sees("Your role does not allow this")

	p.change(map[string]any{"access": nil})
	again := a.visit()
	again.open(again.atProvider()).sees("no role")
	if v.isSignedIn() {
		t.Error("a session remains after the provider has reported that its user has no role")
	}
	p.change(nil)
	v.open(v.atProvider())
	a.setUser(&apipb.AccountSetRequest{Name: `entra\anna`, Disabled: new(true)})
	if v.isSignedIn() {
		t.Error("a disabled user is still signed in")
	}
	v.open(v.atProvider()).sees("is disabled in this cluster")
	_, err := a.root.Accounts.DirectoryRemove(t.Context(), connect.NewRequest(&apipb.DirectoryRemoveRequest{Name: "entra"}))
	if err != nil || other.isSignedIn() {
		t.Errorf("removing the directory = %v, and its user is signed in = %v", err, other.isSignedIn())
	}
}
