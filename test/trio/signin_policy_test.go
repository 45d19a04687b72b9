package trio

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
)

func TestDirectoryIsTestedFromEveryNode(t *testing.T) {
	c := Servers(t)
	c.Create()
	var asked atomic.Int32
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		_ = json.NewEncoder(w).Encode(map[string]string{"issuer": "https://" + r.Host, "authorization_endpoint": "https://" + r.Host})
	}))
	defer provider.Close()
	accounts := c.Nodes[0].Root().Accounts
	set := func(add bool) []string {
		res, err := accounts.DirectorySet(t.Context(), connect.NewRequest(&apipb.DirectorySetRequest{
			Directory: &apipb.DirectoryInfo{Name: "idp", Issuer: provider.URL, ClientId: "a"}, Add: add,
			Ca: new(string(trust.EncodeCertificates(provider.Certificate().Raw))),
		}))
		if err != nil {
			t.Fatal(err)
		}
		return res.Msg.Warnings
	}
	if warnings := set(true); len(warnings) > 0 || int(asked.Load()) < len(c.Nodes) {
		t.Errorf("the provider was asked %d times, with the warnings %q, want once by each node and none", asked.Load(), warnings)
	}
	c.Nodes[2].Stop()
	if warnings := set(false); len(warnings) != 1 || !strings.Contains(warnings[0], "not tested from s3") {
		t.Errorf("the warnings while s3 is down = %q, want one about it", warnings)
	}
	provider.Close()
	res, err := accounts.DirectoryCheck(t.Context(), connect.NewRequest(&apipb.DirectoryCheckRequest{Directory: "idp"}))
	if err != nil || len(res.Msg.Results) != 3 {
		t.Fatalf("DirectoryCheck = %v, %v, want three results", res, err)
	}
	if r := res.Msg.Results[1]; r.Node != "s2" || !strings.Contains(r.Problem, "cannot read the configuration") {
		t.Errorf("the second result is %v, want that s2 cannot reach the provider", r)
	}
}

func TestSessionsWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := Servers(t)
	c.Create()
	n := c.Nodes[0]
	recovery, code := addUserWithSecondFactor(t, c, "anna")
	addAdministrator(t, c, "ben")
	if _, err := n.Root().Accounts.SignInPolicySet(t.Context(),
		connect.NewRequest(&apipb.SignInPolicySetRequest{SecondFactor: "admin"})); err != nil {
		t.Fatal(err)
	}
	ended := newBrowser(t)
	stolen := newBrowser(t)
	anna := newBrowser(t)
	ben := newBrowser(t)
	ended.signIn(n, "anna", userPassword, recovery[0])
	stolen.Jar.SetCookies(consoleOf(n), ended.Jar.Cookies(consoleOf(n)))
	c.Nodes[1].Stop()
	c.Nodes[2].Stop()
	c.Until("the quorum is lost", func() bool { return c.Status(n).GetStale() })

	anna.signIn(n, "anna", userPassword, code)
	ben.signIn(n, "ben", userPassword, "")
	if !anna.isValidAt(n, n) || !ben.isValidAt(n, n) || !stolen.isValidAt(n, n) {
		t.Fatal("without quorum, want all local users signed in")
	}
	ended.page(ended.PostForm(consoleOf(n).String()+"/signout", nil)) //nolint:bodyclose // page closes it
	c.Nodes[1].Start()
	c.Until("the database has only the session that began without quorum", func() bool {
		res, err := n.Root().Accounts.SessionList(t.Context(), connect.NewRequest(&apipb.SessionListRequest{User: "anna"}))
		if err != nil {
			return false
		}
		sessions := 0
		for _, s := range res.Msg.Sessions {
			if s.Kind == "session" {
				sessions++
			}
		}
		return sessions == 1 && anna.isValidAt(n, c.Nodes[1]) && !stolen.isValidAt(n, c.Nodes[1])
	})
	c.Until("the session without a second factor ends", func() bool { return !ben.isValidAt(n, n) })
}
