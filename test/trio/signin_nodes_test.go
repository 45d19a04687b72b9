package trio

import (
	"crypto/tls"
	"net/url"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func addAdministrator(t *testing.T, c *Cluster, name string) {
	t.Helper()
	request := &apipb.AccountAddRequest{Name: name, Password: userPassword, Grants: []*apipb.GrantInfo{{Role: "admin"}}}
	if _, err := c.Nodes[0].Root().Accounts.AccountAdd(t.Context(), connect.NewRequest(request)); err != nil {
		t.Fatal(err)
	}
}

func consoleOf(n *Node) *url.URL { return &url.URL{Scheme: "https", Host: n.opt.Console.Listen} }

// isValidAt reports whether a node accepts the cookie that a browser got from another.
func (b *browser) isValidAt(from, at *Node) bool {
	other := newBrowser(b.t)
	other.Jar.SetCookies(consoleOf(at), b.Jar.Cookies(consoleOf(from)))
	return strings.Contains(other.page(other.Get(consoleOf(at).String()+"/account")), "You are signed in") //nolint:bodyclose // page closes it
}

// finish waits for the end of a call that reports its progress.
func finish(steps *connect.ServerStreamForClient[apipb.Progress], err error) error {
	if err != nil {
		return err
	}
	defer steps.Close()
	for steps.Receive() {
	}
	return steps.Err()
}

func TestEndedSessionIsNotValidOnANewNode(t *testing.T) {
	t.Parallel()
	c := Servers(t)
	first, added := c.Nodes[0], c.Nodes[1]
	if err := finish(first.Root().Cluster.Create(t.Context(), connect.NewRequest(&apipb.CreateRequest{Name: "trio"}))); err != nil {
		t.Fatal(err)
	}
	addAdministrator(t, c, "anna")
	copies := map[string]*browser{}
	for _, path := range []string{"/sessions", "/signout"} {
		b := newBrowser(t)
		b.signIn(first, "anna", userPassword, "")
		copies[path] = newBrowser(t)
		copies[path].Jar.SetCookies(consoleOf(first), b.Jar.Cookies(consoleOf(first)))
		b.page(b.PostForm(consoleOf(first).String()+path, nil)) //nolint:bodyclose // page closes it
	}
	open := newBrowser(t)
	open.signIn(first, "anna", userPassword, "")

	line, err := added.Root().Node.Enroll(t.Context(), connect.NewRequest(&apipb.EnrollRequest{Address: added.opt.Listen}))
	if err == nil {
		err = finish(first.Root().Cluster.NodeAdd(t.Context(), connect.NewRequest(&apipb.NodeAddRequest{Nodes: []string{line.Msg.Line}})))
	}
	if err != nil {
		t.Fatal(err)
	}
	c.Until("the new node accepts a session that is open", func() bool { return open.isValidAt(first, added) })
	for path, b := range copies {
		if b.isValidAt(first, added) {
			t.Errorf("a session that %s has ended is valid on a node that was added since", path)
		}
	}
}

func TestConsoleKeepsItsCertificateWhenANodeIsRemoved(t *testing.T) {
	t.Parallel()
	c := Servers(t)
	c.Create()
	n := c.Nodes[0]
	certificate := func() string {
		conn, err := tls.Dial("tcp", n.opt.Console.Listen, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return string(conn.ConnectionState().PeerCertificates[0].Raw)
	}
	code, err := n.Root().Cluster.ConsoleLogin(t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
	if err != nil {
		t.Fatal(err)
	}
	before := certificate()
	b := newBrowser(t)
	b.page(b.PostForm(consoleOf(n).String()+"/signin", url.Values{"code": {code.Msg.Code}})) //nolint:bodyclose // page closes it
	if !b.isValidAt(n, n) {
		t.Fatal("the code has signed nobody in")
	}
	if _, err := n.Root().Cluster.NodeRemove(t.Context(), connect.NewRequest(&apipb.NodeRemoveRequest{Node: c.Nodes[2].Name})); err != nil {
		t.Fatal(err)
	}
	c.Until("a new gossip key ends the session", func() bool { return !b.isValidAt(n, n) })
	if certificate() != before {
		t.Error("the certificate of the console has changed with the gossip key")
	}
	if err := finish(n.Root().Cluster.TrustRotate(t.Context(), connect.NewRequest(&apipb.TrustRotateRequest{}))); err != nil {
		t.Fatal(err)
	}
	c.Until("the console has another key after a rotation", func() bool { return certificate() != before })
}
