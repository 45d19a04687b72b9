package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/cluster/trust"
)

func newTestCA(t *testing.T) *trust.Authority {
	t.Helper()
	ca, err := trust.NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// loginServer accepts the password "a secret" for every user, and wants the code 123456 from ben. carl has to set up
// a second factor.
type loginServer struct {
	ca       *trust.Authority
	cluster  string
	address  string
	requests atomic.Int32
}

// plainListener hides TLS from http.Server, which would close connections with an unknown protocol name.
type plainListener struct{ net.Listener }

func (l plainListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return struct{ net.Conn }{conn}, err
}

// startLoginServer starts a server whose certificate is from ca, and that presents shown as its CA.
func startLoginServer(t *testing.T, cluster string, ca, shown *trust.Authority) *loginServer {
	t.Helper()
	csr, key, err := trust.NewRequest()
	cert, signErr := ca.SignNode(csr, "c1", "s1", 1)
	pair, pairErr := tls.X509KeyPair(append(cert, trust.EncodeCertificates(shown.Certificate())...), key)
	if err := errors.Join(err, signErr, pairErr); err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{"quorate-login"}})
	if err != nil {
		t.Fatal(err)
	}
	s := &loginServer{ca: ca, cluster: cluster, address: l.Addr().String()}
	_, handler := apipbconnect.NewLoginServiceHandler(s)
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(plainListener{l}) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

func (s *loginServer) Login(_ context.Context, r *connect.Request[apipb.LoginRequest]) (*connect.Response[apipb.LoginResponse], error) {
	s.requests.Add(1)
	if r.Msg.Password != "a secret" {
		return nil, connect.NewError(connect.CodePermissionDenied, errors.New("the password is wrong"))
	}
	if r.Msg.User == "ben" && r.Msg.Code != "123456" {
		return connect.NewResponse(&apipb.LoginResponse{NeedsCode: true}), nil
	}
	var recovery []string
	if r.Msg.User == "carl" {
		if r.Msg.NewKey != "AAAABBBB" || r.Msg.Code != "654321" {
			return connect.NewResponse(&apipb.LoginResponse{NewKey: "AAAABBBB"}), nil
		}
		recovery = []string{"CCCC-DDDD"}
	}
	cert, err := s.ca.SignAdminRequest(r.Msg.SigningRequest, "c1", r.Msg.User)
	return connect.NewResponse(&apipb.LoginResponse{User: r.Msg.User, RecoveryCodes: recovery, Access: &apipb.ConfigExportResponse{
		Cluster: s.cluster, Nodes: []string{"127.0.0.1:1"}, Ca: trust.EncodeCertificates(s.ca.Certificate()), Certificate: cert,
	}}), err
}

func TestLogin(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	dir, err := client.ConfigDir()
	if err != nil {
		t.Fatal(err)
	}
	ca, f := newTestCA(t), newFake(t)
	fingerprint := trust.Fingerprint(ca.Certificate())
	s, impostor := startLoginServer(t, "cl01", ca, ca), startLoginServer(t, "cl01", newTestCA(t), ca)
	login := func(at *loginServer, input string, status int, says string, flags ...string) {
		t.Helper()
		res := f.runWith(t.Context(), strings.NewReader(input), append([]string{"login", at.address}, flags...)...)
		if res.status != status || !strings.Contains(res.out+res.err, says) {
			t.Errorf("login %v with the input %q = %+v, want the status %d and %q", flags, input, res, status, says)
		}
	}
	login(s, "no\nanna\na secret\n", client.ExitRefused, fingerprint)
	login(s, "", client.ExitUsage, "nothing was typed")
	login(s, "anna\na secret\n", client.ExitRefused, "not the expected one", "--fingerprint", fingerprint[:20])
	login(impostor, "anna\na secret\n", client.ExitFailed, "not a node of this cluster", "--fingerprint", fingerprint)
	if n := s.requests.Load() + impostor.requests.Load(); n > 0 {
		t.Fatalf("%d passwords were sent without a confirmed fingerprint", n)
	}
	login(s, "yes\nanna\nwrong\n", client.ExitRefused, "the password is wrong")
	login(s, "a secret\r\n", 0, `"user": "anna"`, "--user=anna", "--password-file=-", "-ojson",
		"--fingerprint=SHA256:"+strings.ToUpper(fingerprint))
	if file, err := client.FindConfig(dir, "cl01"); err != nil || file.Address != s.address {
		t.Errorf("the access file has the address %q (error %v), want the one that worked, %s", file.Address, err, s.address)
	}
	login(s, "anna\na secret\n", 0, "You are signed in to cl01 as anna")
	login(s, "ben\na secret\n123456\n", 0, "The previous access file is now")
	if files, _ := os.ReadDir(dir); len(files) != 2 {
		t.Errorf("the directory has %v, want the file of ben and one copy of anna's", files)
	}
	login(s, "a secret\n", client.ExitRefused, "needs a second factor", "--user=carl", "--password-file=-")
	login(s, "carl\na secret\n", client.ExitUsage, "AAAA BBBB")
	login(s, "carl\na secret\n654321\n", 0, "CCCC-DDDD")
	other := newTestCA(t)
	evil := startLoginServer(t, "../evil", other, other)
	login(evil, trust.Fingerprint(other.Certificate())+"\nanna\na secret\n", client.ExitFailed, "cannot be the name of a file")
	login(evil, "y\nanna\na secret\n", 0, "a.yaml", "--out", filepath.Join(t.TempDir(), "new", "a.yaml"))
}
