package clusterd

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"connectrpc.com/connect"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// glewlwyd is Debian's provider of that name, in a network namespace of its own behind a proxy for TLS.
type glewlwyd struct {
	t *testing.T
	*httptest.Server
}

const (
	glewlwydAddress = "127.0.0.1:4593" // in its namespace
	glewlwydConfig  = `port=4593
external_url=%[1]q
login_url="login.html"
api_prefix="api"
log_mode="console"
log_level="DEBUG"
admin_scope="g_admin"
profile_scope="g_profile"
user_module_path="%[2]s/user"
client_module_path="%[2]s/client"
user_auth_scheme_module_path="%[2]s/scheme"
plugin_module_path="%[2]s/plugin"
hash_algorithm="SHA512"
database={type="sqlite3"; path=%[3]q;};
`
)

// fromRoot returns a command that runs a program of an unpacked Debian with that Debian's libraries.
func fromRoot(t *testing.T, root, program string, args ...string) *exec.Cmd {
	libraries := filepath.Join(root, "usr/lib/x86_64-linux-gnu")
	args = append([]string{"--library-path", libraries, filepath.Join(root, "usr/bin", program)}, args...)
	return exec.CommandContext(t.Context(), filepath.Join(libraries, "ld-linux-x86-64.so.2"), args...)
}

func createGlewlwydDatabase(t *testing.T, root, path string) {
	packed, err := os.ReadFile(filepath.Join(root, "usr/share/doc/glewlwyd/database/init.sqlite3.sql.gz"))
	must(t, err)
	create := fromRoot(t, root, "sqlite3", path)
	create.Stdin, err = gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	if output, err := create.CombinedOutput(); err != nil {
		t.Fatalf("sqlite3: %v\n%s", err, output)
	}
}

// dialIn connects to an address in a network namespace.
func dialIn(ctx context.Context, namespace netns.NsHandle, address string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := netns.Get()
	if err != nil {
		return nil, err
	}
	defer own.Close()
	if err := netns.Set(namespace); err != nil {
		return nil, err
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	return conn, errors.Join(err, netns.Set(own))
}

func startGlewlwyd(t *testing.T) *glewlwyd {
	root := os.Getenv("QUORATE_PROVIDER_ROOT")
	if root == "" {
		skip.OnRequest(t, "run `make soak SUITE=real-provider`")
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: glewlwydAddress})
	routes := http.NewServeMux()
	routes.Handle("/", proxy)
	routes.HandleFunc("/login.html", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>Sign in</html>") })
	g := &glewlwyd{t, httptest.NewUnstartedServer(routes)}
	dir := t.TempDir()
	database := filepath.Join(dir, "database")
	createGlewlwydDatabase(t, root, database)
	config := fmt.Appendf(nil, glewlwydConfig, "https://"+g.Listener.Addr().String(), filepath.Join(root, "usr/lib/glewlwyd"), database)
	must(t, os.WriteFile(filepath.Join(dir, "config"), config, 0o600))

	var output bytes.Buffer
	server := fromRoot(t, root, "glewlwyd", "--config-file="+filepath.Join(dir, "config"))
	server.Stdout = &output
	server.Stderr = &output
	server.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	must(t, server.Start())
	t.Cleanup(func() {
		_ = server.Wait() // the end of the test's context has killed it
		if t.Failed() {
			t.Logf("glewlwyd:\n%s", &output)
		}
	})
	namespace, err := netns.GetFromPid(server.Process.Pid)
	must(t, err)
	t.Cleanup(func() { _ = namespace.Close() })
	links, err := netlink.NewHandleAt(namespace)
	must(t, err)
	defer links.Close()
	loopback, err := links.LinkByName("lo")
	must(t, err)
	must(t, links.LinkSetUp(loopback))
	wait.For(t, "glewlwyd accepts connections", func() bool {
		conn, err := dialIn(t.Context(), namespace, glewlwydAddress)
		return err == nil && conn.Close() == nil
	})
	proxy.Transport = &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return dialIn(ctx, namespace, address) },
	}
	g.StartTLS()
	t.Cleanup(g.Close)
	return g
}

// call sends a request to the provider's API (API.md in its documentation).
func (g *glewlwyd) call(as *http.Client, method, path string, body object) {
	g.t.Helper()
	text, err := json.Marshal(body)
	must(g.t, err)
	request, err := http.NewRequestWithContext(g.t.Context(), method, g.URL+"/api"+path, bytes.NewReader(text))
	must(g.t, err)
	request.Header.Set("Content-Type", "application/json")
	res, err := as.Do(request)
	must(g.t, err)
	defer res.Body.Close()
	answer, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		g.t.Fatalf("%s %s = %s %s, want 200", method, path, res.Status, answer)
	}
}

// browserOf returns a browser in which a user has signed in to the provider.
func (g *glewlwyd) browserOf(user, password string) *http.Client {
	jar, err := cookiejar.New(nil)
	must(g.t, err)
	b := &http.Client{Transport: g.Client().Transport, Jar: jar}
	g.call(b, http.MethodPost, "/auth/", object{"username": user, "password": password})
	return b
}

// setUp makes a provider whose issuer ends in a slash, and that names itself in its responses.
func (g *glewlwyd) setUp(subjectType, redirectURI string, clients ...string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(g.t, err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	must(g.t, err)
	admin := g.browserOf("admin", "password") // as in the package's database
	g.call(admin, http.MethodPost, "/mod/plugin/", object{"module": "oidc", "name": "oidc", "display_name": "oidc", "parameters": object{
		"iss": g.URL + "/api/oidc/", "oauth-as-iss-id": true, "subject-type": subjectType, "jwt-type": "rsa", "jwt-key-size": "256",
		"key":  string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})),
		"cert": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})), "jwks-show": true,
		"auth-type-code-enabled": true, "pkce-allowed": true, "pkce-required": true, "allowed-scope": []string{"openid", "profile"},
		"access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, // without them UserInfo refuses every token
		"name-claim": "mandatory",
		"claims":     []object{{"name": "groups", "user-property": "user-code", "type": "string", "scope": []string{"profile"}}},
	}})
	g.call(admin, http.MethodPost, "/scope/",
		object{"name": "profile", "display_name": "profile", "password_required": true, "scheme": object{}})
	for _, id := range clients {
		g.call(admin, http.MethodPost, "/client/", object{
			"client_id": id, "name": id, "confidential": true, "password": clientSecret, "enabled": true, "scope": []string{},
			"redirect_uri": []string{redirectURI}, "authorization_type": []string{"code"},
			"token_endpoint_auth_method": []string{"client_secret_basic"},
		})
	}
	for user, group := range map[string]string{"anna": "admins", "ben": "guests", "carl": ""} {
		entry := object{"username": user, "name": user, "password": testPassword, "enabled": true, "scope": []string{"openid", "profile"}}
		if group != "" {
			entry["user-code"] = group // a property that the package's database has
		}
		g.call(admin, http.MethodPost, "/user/", entry)
	}
}

// signIn does what the provider's sign-in page does in a browser, and returns the console's visitor.
func (g *glewlwyd) signIn(a *accountNode, user, client string) *visitor {
	b := g.browserOf(user, testPassword)
	g.call(b, http.MethodPut, "/auth/grant/"+client, object{"scope": "openid profile"})
	b.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if strings.HasSuffix(r.URL.Path, "/auth") {
			r.URL.RawQuery += "&g_continue"
		}
		return nil
	}
	return (&visitor{a: a, http: b}).open("/signin/provider?name=idp")
}

// withRealProvider adds Glewlwyd as the directory idp, with the client ID first.
func (a *accountNode) withRealProvider(g *glewlwyd, subjectType string) {
	g.setUp(subjectType, a.url+"/signin/callback", "first", "second")
	_, err := a.addDirectory(&apipb.DirectoryInfo{
		Name: "idp", Issuer: g.URL + "/api/oidc/.well-known/openid-configuration", ClientId: "first", NameClaim: "name",
	}, clientSecret, string(trust.EncodeCertificates(g.Certificate().Raw)))
	must(a.t, err)
	must(a.t, a.grant("idp", "admins", "admin"))
}

// TestRealProviderSignsIn uses public subjects. With pairwise ones, Glewlwyd 2.7.6 has another in UserInfo than in the ID token.
func TestRealProviderSignsIn(t *testing.T) {
	g := startGlewlwyd(t)
	a, log := withLog(t)
	a.withRealProvider(g, "public")
	g.signIn(a, "anna", "first").sees("Open the console").open("/account").sees(`signed in as idp\anna`)
	g.signIn(a, "ben", "first").sees("no role")
	wantLogged(t, log, `"groups":"guests"`)
	g.signIn(a, "carl", "first").sees("no role") // an ID token without groups leads to UserInfo
	t.Log(wantLogged(t, log, `"userinfo":{`))
}

func TestRealProviderWithANewClientID(t *testing.T) {
	g := startGlewlwyd(t)
	a := withAccounts(t, soleMember(t))
	a.withRealProvider(g, "pairwise")
	anna := g.signIn(a, "anna", "first").sees("Open the console")
	_, err := a.root.Accounts.DirectorySet(t.Context(),
		connect.NewRequest(&apipb.DirectorySetRequest{Directory: &apipb.DirectoryInfo{Name: "idp", ClientId: "second"}}))
	must(t, err)
	g.signIn(a, "anna", "second").sees("Open the console").open("/account").sees(`signed in as idp\anna`)
	if anna.isSignedIn() {
		t.Error("the session of the former subject is still valid")
	}
}
