package web

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/cluster/access"
)

func TestSessions(t *testing.T) {
	c, s := serve(t, &fake{})
	stranger := *s.Client()
	stranger.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if status, _ := read(t, &stranger, s.URL+"/"); status != http.StatusSeeOther {
		t.Errorf("status without a session = %d, want 303", status)
	}
	if status, _ := read(t, browser(t, c, s, "eve"), s.URL+"/live?page=/"); status != http.StatusUnauthorized {
		t.Errorf("status for a revoked user = %d, want 401", status)
	}
	now := time.Now()
	later := now.AddDate(1, 0, 0)
	text := sign(secret, session{User: "anna", Ends: now.Add(time.Hour).Unix()})
	if got, is := verify(secret, text, now); !is || got.User != "anna" {
		t.Errorf("verify of a valid token = %v, %v, want anna's session", got, is)
	}
	for what, wrong := range map[string]string{
		"nothing":                         "",
		"another secret":                  sign([]byte("another"), session{User: "anna", Ends: now.Add(time.Hour).Unix()}),
		"cut off":                         text[:len(text)-4],
		"over":                            sign(secret, session{User: "anna", Ends: now.Unix()}),
		"from the future":                 sign(secret, session{User: "anna", Began: later.Unix(), Ends: later.Add(sessionTime).Unix()}),
		"over, after one from the future": sign(secret, session{User: "anna", Began: now.Add(-sessionTime).Unix(), Ends: later.Unix()}),
		"another user":                    sign(secret, session{User: "eve", Ends: now.Add(time.Hour).Unix()})[:20] + text[20:],
	} {
		if got, is := verify(secret, wrong, now); is {
			t.Errorf("verify(%s) accepted the session %v, want a rejection", what, got)
		}
	}
	if _, is := verify(nil, sign(nil, session{User: "anna", Ends: now.Add(time.Hour).Unix()}), now); is {
		t.Error("a session is valid without a secret")
	}
}

func TestCodesAreUsedOnce(t *testing.T) {
	var all codes
	now := time.Now()
	anna := person{Name: "anna", Certificate: []byte("its hash")}
	code := all.issue(anna, now)
	if p, err := all.redeem(code, now); err != nil || p.Name != "anna" || string(p.Certificate) != "its hash" {
		t.Errorf("redeem = %v, %v, want anna with her certificate", p, err)
	}
	late := all.issue(anna, now)
	for what, code := range map[string]string{"used": code, "too late": late, "empty": ""} {
		if p, err := all.redeem(code, now.Add(codeTime+time.Second)); err == nil {
			t.Errorf("redeem(%s code) = %v, want an error", what, p)
		}
	}
	first := all.issue(anna, now)
	for range maxCodes {
		all.issue(anna, now.Add(time.Second))
	}
	if len(all.all) != maxCodes {
		t.Errorf("%d codes are stored, want %d", len(all.all), maxCodes)
	}
	if _, err := all.redeem(first, now); err == nil {
		t.Error("the oldest code is still valid although the limit was exceeded")
	}
}

// TestCodeOfAnotherNode checks that a code works on a node that did not issue it.
func TestCodeOfAnotherNode(t *testing.T) {
	other, _ := serve(t, &fake{})
	c, s := serve(t, &fake{other: other})
	b := browser(t, other, s, "anna")
	if status, _ := read(t, b, s.URL+"/nodes"); status != http.StatusOK {
		t.Fatalf("status after signing in with another node's code = %d, want 200", status)
	}
	// The same session holds on the other node, until it is ended on this one.
	k := b.Jar.Cookies(&url.URL{Scheme: "https", Host: strings.TrimPrefix(s.URL, "https://")})[0]
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.AddCookie(k)
	if u, err := other.authenticate(r); err != nil || u.Name != "anna" {
		t.Errorf("authenticate on the other node = %v, %v, want anna", u, err)
	}
	res, err := b.PostForm(s.URL+"/signout", nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	for where, c := range map[string]*Console{"this": c, "the other": other} {
		if u, err := c.authenticate(r); err == nil {
			t.Errorf("a copy of a signed-out session is still valid on %s node: %v", where, u)
		}
	}
}

func TestManyWrongCodes(t *testing.T) {
	c, s := serve(t, &fake{})
	stranger := *s.Client()
	for i := range maxTries + 1 {
		res, err := stranger.PostForm(s.URL+"/signin", url.Values{"code": {"wrong"}})
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if tries := strings.Contains(string(text), "Too many wrong codes"); tries != (i == maxTries) {
			t.Fatalf("attempt %d: want \"Too many wrong codes\" only at attempt %d, got: %s", i, maxTries, text)
		}
	}
	if err := c.codes.mayTry("127.0.0.1", time.Now().Add(2*tryTime)); err != nil {
		t.Errorf("later: %v", err)
	}
	if err := c.codes.mayTry("192.0.2.1", time.Now()); err != nil {
		t.Errorf("from elsewhere: %v", err)
	}
	if _, text := read(t, browser(t, c, s, "anna"), s.URL+"/"); !strings.Contains(text, "<bdi>anna</bdi>") {
		t.Error("a correct code was rejected after other clients sent wrong codes")
	}
	for i := range 2 * maxSources {
		c.codes.failed(fmt.Sprint(i), time.Now())
	}
	if len(c.codes.wrong) > maxSources {
		t.Errorf("%d source addresses are tracked, want at most %d", len(c.codes.wrong), maxSources)
	}
}

// TestCertificateOfTheBrowser checks that a user certificate signs its user in, and that a node certificate
// does not.
func TestCertificateOfTheBrowser(t *testing.T) {
	f := &fake{withCertificate: access.Caller{Role: access.Operator, User: "oleg"}}
	_, s := serve(t, f)
	if status, text := read(t, s.Client(), s.URL+"/nodes"); status != http.StatusOK || !strings.Contains(text, "<bdi>oleg</bdi>") {
		t.Errorf("request with an operator's certificate has status %d, want 200 and the user oleg:\n%s", status, text)
	}
	f.withCertificate = access.Caller{Role: access.Node, Node: 1}
	if _, text := read(t, s.Client(), s.URL+"/nodes"); !strings.Contains(text, "clusterctl console login") {
		t.Errorf("request with a node's certificate: want the sign-in page, got:\n%s", text)
	}
}

// TestCertificateIsTheSameOnEveryNode checks that all nodes generate the same certificate, so that a browser
// asks only once.
func TestCertificateIsTheSameOnEveryNode(t *testing.T) {
	seen := map[string]string{}
	for _, host := range []string{"192.168.100.50", "fd00::1", "console.example.com"} {
		cert, err := certificate(secret, host)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		if err != nil || leaf.VerifyHostname(host) != nil ||
			leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) != nil {
			t.Errorf("certificate for %s: parse error %v, host name error %v, want a valid self-signed certificate",
				host, err, leaf.VerifyHostname(host))
		}
		again, err := certificate(secret, host)
		if err != nil || !bytes.Equal(again.Certificate[0], cert.Certificate[0]) {
			t.Errorf("%s: a second call returned a different certificate (error: %v)", host, err)
		}
		other, err := certificate([]byte("another"), host)
		if err != nil || bytes.Equal(other.Certificate[0], cert.Certificate[0]) {
			t.Errorf("%s: another cluster's secret gave the same certificate (error: %v)", host, err)
		}
		if old, is := seen[string(cert.Certificate[0])]; is {
			t.Errorf("%s and %s have the same certificate", old, host)
		}
		seen[string(cert.Certificate[0])] = host
	}
}

// TestAllSessionsOfAUserAreEnded checks that a user or an administrator can end all of the user's sessions on
// every node, and that this survives a restart.
func TestAllSessionsOfAUserAreEnded(t *testing.T) {
	dir := t.TempDir()
	start := func() *Console {
		c, err := New(Config{Cluster: &fake{}, Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	c, s := serve(t, &fake{other: start()})
	anna := browser(t, c, s, "anna")
	oleg := browser(t, c, s, "oleg")
	rita := browser(t, c, s, "rita")
	counts := func(b *http.Client) bool {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.AddCookie(b.Jar.Cookies(&url.URL{Scheme: "https", Host: strings.TrimPrefix(s.URL, "https://")})[0])
		_, here := c.authenticate(r)
		_, there := start().authenticate(r)
		if (here == nil) != (there == nil) {
			t.Errorf("authenticate = %v on this node and %v on a restarted node, want the same outcome", here, there)
		}
		return here == nil
	}
	if text := send(t, rita, s.URL+"/sessions", url.Values{"user": {"oleg"}}); !strings.Contains(text, "Your role does not allow this") ||
		!counts(oleg) {
		t.Errorf("a reader was not prevented from ending another user's sessions:\n%s", text)
	}
	send(t, anna, s.URL+"/sessions", url.Values{"user": {"oleg"}})
	if counts(oleg) || !counts(anna) || !counts(rita) {
		t.Error("after an administrator ended oleg's sessions, want oleg signed out, and anna and rita signed in")
	}
	first, second := browser(t, c, s, "oleg"), browser(t, c, s, "oleg")
	if !counts(first) || !counts(second) {
		t.Fatal("oleg cannot sign in again")
	}
	send(t, first, s.URL+"/sessions", nil)
	if counts(first) || counts(second) {
		t.Error("oleg is not signed out everywhere")
	}
	if err := os.WriteFile(filepath.Join(dir, endedFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	start() // a damaged file must not prevent the start
}

func TestProviderCookieDoesNotDependOnTheClockOfTheBrowser(t *testing.T) {
	w := httptest.NewRecorder()
	setFlowCookie(w, "flow", flowTime)
	k, err := http.ParseSetCookie(w.Header().Get("Set-Cookie"))
	if err != nil || k.MaxAge <= 0 || !k.Expires.IsZero() {
		t.Errorf("the cookie is %v, with the error %v; want a lifetime and no date", k, err)
	}
}
