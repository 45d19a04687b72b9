package clusterd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
	"quorate/node/options"
	"quorate/node/users/signin"
)

type object = map[string]any

// withLog returns a node whose log the test can read.
func withLog(t *testing.T) (*accountNode, *observer.ObservedLogs) {
	core, log := observer.New(zap.InfoLevel)
	return quickRechecks(t, time.Hour, func(o *options.Node) { o.Log = zap.New(core) }), log
}

// wantLogged returns the first line of a log that contains a text.
func wantLogged(t *testing.T, log *observer.ObservedLogs, text string) string {
	t.Helper()
	for _, entry := range log.All() {
		if line := fmt.Sprint(entry.Message, " ", entry.ContextMap()); strings.Contains(line, text) {
			return line
		}
	}
	t.Errorf("the log lacks %q", text)
	return ""
}

// fullProvider is a provider with UserInfo, whose issuer ends in a slash if the test wants that.
type fullProvider struct {
	*provider
	issuer   string
	userInfo object // guarded by mu
}

func (a *accountNode) addFullProvider(info *apipb.DirectoryInfo, suffix string, sendsIssuer bool) *fullProvider {
	p := &fullProvider{provider: &provider{key: newSigningKey(a.t), pending: map[string]url.Values{}}}
	mux := http.NewServeMux()
	mux.Handle("/keys", &oidctest.Server{PublicKeys: []oidctest.PublicKey{{PublicKey: p.key.Public(), KeyID: "1", Algorithm: "ES256"}}})
	mux.HandleFunc("/auth", p.authorize)
	mux.HandleFunc("/token", p.exchange)
	mux.HandleFunc("/userinfo", func(w http.ResponseWriter, _ *http.Request) {
		p.mu.Lock()
		defer p.mu.Unlock()
		_ = json.NewEncoder(w).Encode(p.userInfo)
	})
	mux.HandleFunc("/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(object{
			"issuer": p.issuer, "authorization_endpoint": p.URL + "/auth", "token_endpoint": p.URL + "/token", "jwks_uri": p.URL + "/keys",
			"userinfo_endpoint": p.URL + "/userinfo", "id_token_signing_alg_values_supported": []string{"ES256"},
			"authorization_response_iss_parameter_supported": sendsIssuer,
		})
	})
	p.Server = httptest.NewTLSServer(mux)
	a.t.Cleanup(p.Close)
	p.issuer = p.URL + suffix
	info.Name = "entra"
	info.Issuer = p.URL + "/.well-known/openid-configuration"
	info.ClientId = "quorate"
	_, err := a.addDirectory(info, clientSecret, string(trust.EncodeCertificates(p.Certificate().Raw)))
	must(a.t, err)
	must(a.t, a.grant("entra", "boss@corp.test", "admin"))
	return p
}

// signIn returns a visitor for whom the provider has sent the given claims, in addition to its usual ID token.
func (p *fullProvider) signIn(a *accountNode, idToken, userInfo object) *visitor {
	p.change(idToken)
	p.mu.Lock()
	p.userInfo = userInfo
	p.mu.Unlock()
	v := a.visit()
	return v.open(v.atProvider())
}

const signedInByProvider = "Open the console"

func TestUnverifiedAddressGivesNoRole(t *testing.T) {
	const boss = "boss@corp.test"
	a := withAccounts(t, soleMember(t))
	p := a.addFullProvider(&apipb.DirectoryInfo{GroupsClaim: "email"}, "", false)
	p.signIn(a, object{"email": boss, "email_verified": false}, nil).sees("has not verified")
	p.signIn(a, object{"email": boss, "email_verified": "false"}, nil).sees("has not verified")
	p.signIn(a, object{"email": boss}, object{"sub": "1", "email_verified": false}).sees("has not verified")
	p.signIn(a, object{"email": boss, "email_verified": true}, nil).sees(signedInByProvider)
	_, err := a.root.Accounts.DirectorySet(t.Context(),
		connect.NewRequest(&apipb.DirectorySetRequest{Directory: &apipb.DirectoryInfo{Name: "entra", GroupsClaim: "preferred_username"}}))
	must(t, err)
	p.signIn(a, object{"sub": "2", "preferred_username": boss, "email": boss, "email_verified": false}, nil).sees("no role")
}

func TestUserInfoCompletesTheIDToken(t *testing.T) {
	a, log := withLog(t)
	p := a.addFullProvider(&apipb.DirectoryInfo{}, "", false)
	groups := []string{"boss@corp.test"}
	p.signIn(a, object{"preferred_username": nil}, object{"sub": "1", "preferred_username": "dora", "groups": groups}).
		open("/account").sees(`signed in as entra\dora`)
	p.signIn(a, object{"sub": "2"}, object{"sub": "1", "groups": groups}).sees("about another user")
	p.signIn(a, object{"sub": "2"}, object{"sub": "2", "teams": "night-shift"}).sees("no role")
	wantLogged(t, log, `"teams":"night-shift"`)
}

func TestNewClientIDKeepsKnownUsers(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	p := a.addFullProvider(&apipb.DirectoryInfo{}, "", false)
	signIn := func(client, subject, name string) *visitor {
		return p.signIn(a, object{"aud": client, "sub": subject, "preferred_username": name, "groups": "boss@corp.test"}, nil)
	}
	signIn("quorate", "1", "anna").sees(signedInByProvider)
	signIn("quorate", "2", "ben").sees(signedInByProvider)
	a.setUser(&apipb.AccountSetRequest{Name: `entra\ben`, Disabled: new(true)})
	_, err := a.root.Accounts.DirectorySet(t.Context(),
		connect.NewRequest(&apipb.DirectorySetRequest{Directory: &apipb.DirectoryInfo{Name: "entra", ClientId: "another"}}))
	must(t, err)
	signIn("another", "11", "anna").sees(signedInByProvider)
	signIn("another", "12", "ben").sees("is disabled in this cluster")
	signIn("another", "13", "anna").sees("another user of the directory")
}

func TestResponseMustNameItsIssuer(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	p := a.addFullProvider(&apipb.DirectoryInfo{}, "", true)
	p.change(object{"groups": "boss@corp.test"})
	v := a.visit()
	for _, more := range []string{"&iss=https://other.test", "", "&iss=https://other.test&error=access_denied"} {
		v.open(v.atProvider() + more).sees("not from the provider entra")
	}
	v.open(v.atProvider() + "&iss=" + url.QueryEscape(p.issuer)).sees(signedInByProvider)
}

func TestIssuerMayEndInASlash(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	p := a.addFullProvider(&apipb.DirectoryInfo{}, "/", false)
	_, err := a.root.Accounts.DirectorySet(t.Context(),
		connect.NewRequest(&apipb.DirectorySetRequest{Directory: &apipb.DirectoryInfo{Name: "entra", Issuer: p.URL}}))
	must(t, err)
	p.signIn(a, object{"iss": p.issuer, "groups": "boss@corp.test"}, nil).sees(signedInByProvider)
}

func TestPasswordStaysWithItsDirectoryWithServer(t *testing.T) {
	a, log := withLog(t)
	first, _ := startOpenLDAP(t)
	a.addExampleDirectory(first, first.url)
	second, _ := startOpenLDAP(t)
	second.add("dc=example,dc=test", "objectClass", "domain")
	second.add(inExample("cn=ops"), "objectClass", "groupOfNames", "member", inExample("uid=anna"), "member", inExample("uid=ben"))
	for _, name := range []string{"anna", "ben"} { // a bind with the same password shows as a sign-in
		second.add(inExample("uid="+name), "objectClass", "account", "objectClass", "shadowAccount", "userPassword", directoryPassword)
	}
	_, err := a.addDirectory(&apipb.DirectoryInfo{Name: "zeta", Servers: []string{second.url}, BindUser: inExample("cn=admin")},
		bindPassword, second.ca)
	must(t, err)
	must(t, a.grant("zeta", "ops", "reader"))

	first.add(inExample("ou=compat,ou=people"), "objectClass", "organizationalUnit")
	first.add(inExample("uid=ben,ou=compat,ou=people"), "objectClass", "account")
	a.wantRefusal(signin.ErrWrong, directoryPassword, "ben")
	wantLogged(t, log, "uid=ben,ou=compat")
	_, err = a.root.Accounts.DirectoryLookup(t.Context(), connect.NewRequest(&apipb.DirectoryLookupRequest{Directory: "unix", User: "ben"}))
	wantError(t, "the lookup of a name that two entries have", err, "several entries")

	first.stop()
	a.wantRefusal(signin.ErrUnreachable, directoryPassword, "anna", "anna@example.test")
	a.wantRights(`reader zeta\anna`, directoryPassword, `zeta\anna`)
}

func TestRefusalsOfActiveDirectoryWithServer(t *testing.T) {
	dc := startSamba(t)
	a, log := withLog(t)
	for _, name := range []string{"reader", "anna", "ben", "carl"} {
		dc.addDomainUser(name, name, directoryPassword)
	}
	settings := &apipb.DirectoryInfo{Name: "hq", Servers: []string{dc.host + ":3269"}, BindUser: `CORP\reader`}
	_, err := a.addDirectory(settings, directoryPassword, dc.ca)
	wantError(t, "adding a global catalog", err, "when accounts expire")
	settings.Name = "corp"
	settings.Servers = []string{dc.host}
	_, err = a.addDirectory(settings, directoryPassword, dc.ca)
	must(t, err)

	dc.replace(inDomain("anna"), "pwdLastSet", "0")
	a.visit().post("/signin", "user", `corp\anna`, "password", "a wrong password").sees("The name or the password is wrong")
	wantLogged(t, log, "data 52e")
	a.visit().post("/signin", "user", `corp\anna`, "password", directoryPassword).sees("must be changed")
	wantLogged(t, log, "data 773")
	dc.replace(inDomain("ben"), "logonHours", string(make([]byte, 21)))
	a.visit().post("/signin", "user", `corp\ben`, "password", directoryPassword).sees("at this time")
	dc.replace(inDomain("Protected Users"), "member", inDomain("carl"))
	a.wantRefusal(signin.ErrWrong, directoryPassword, `corp\carl`)
	wantLogged(t, log, "user:corp\\carl")
}

func TestGuessablePasswordsAreRefused(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	own := a.mustLogin("anna", testPassword)
	for _, weak := range []string{"1234567890", "QwertyUiop", "1q2w3e4r5t6y", "Quorate2026!", "anna-admin-1"} {
		_, err := a.root.Accounts.AccountSet(t.Context(), connect.NewRequest(&apipb.AccountSetRequest{Name: "anna", Password: &weak}))
		wantError(t, "a reset to "+weak, err, "choose another")
		_, err = own.Accounts.OwnPasswordSet(t.Context(),
			connect.NewRequest(&apipb.OwnPasswordSetRequest{Password: testPassword, NewPassword: weak}))
		wantError(t, "a change to "+weak, err, "choose another")
	}
	_, err := a.root.Accounts.AccountAdd(t.Context(), connect.NewRequest(&apipb.AccountAddRequest{Name: "ben", Password: "basketball"}))
	wantError(t, "a new user with a common password", err, "most common")
}

var recoveryCode = regexp.MustCompile(`\w{4}(-\w{4}){3,}`)

// enrol sets up a second factor on the account page, and returns its key and its recovery codes.
func (v *visitor) enrol(password string) (key string, recovery []string) {
	v.a.t.Helper()
	key = v.open("/account/second-factor").field("key")
	v.post("/account/second-factor", "key", key, "code", codeAt(v.a.t, key, time.Now()), "password", password).sees("recovery codes")
	return key, recoveryCode.FindAllString(v.text(), -1)
}

func TestOwnCredentialsNeedTheCurrentOnes(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	v := a.signedIn("anna", testPassword)
	key, recovery := v.enrol(testPassword)
	file, err := a.login("anna", testPassword, codeAt(t, key, time.Now().Add(30*time.Second)))
	must(t, err)
	for _, request := range []*apipb.AccountSetRequest{
		{Name: " ANNA", Password: new("another password")}, {Name: "anna", RemoveSecondFactor: true},
	} {
		_, err := file.Accounts.AccountSet(t.Context(), connect.NewRequest(request))
		wantError(t, "a reset of the caller's own credentials", err, "needs the current one")
	}
	v.post("/wizard", "do", "user-password", "step", "do", "name", "anna", "password", "another password", "again", "another password").
		sees("needs the current one")
	v.post("/account/second-factor", "remove", "yes", "password", testPassword).sees("needs a code of the current one")
	v.post("/account/second-factor", "key", key, "code", codeAt(t, key, time.Now()), "password", testPassword, "current_code", "wrong").
		sees("The code is wrong or was already used")
	v.post("/account/second-factor", "remove", "yes", "password", testPassword, "current_code", recovery[0]).sees("was removed")
}

func TestEndedCookieHasNoOtherSpelling(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	a.addUser("anna", "admin")
	v := a.signedIn("anna", testPassword)
	address, err := url.Parse(a.url)
	must(t, err)
	cookies := v.http.Jar.Cookies(address)
	v.post("/signout")
	for _, k := range cookies { // the last digit of a signature in base64 has two unused bits
		last := len(k.Value) - 1
		k.Value = k.Value[:last] + string(k.Value[last]+1)
	}
	v.http.Jar.SetCookies(address, cookies)
	if v.isSignedIn() {
		t.Error("a cookie that was signed out is valid with another last digit")
	}
}
