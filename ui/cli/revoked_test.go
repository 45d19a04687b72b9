package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/client"
	"quorate/cluster/trust"
)

// serveRemotely starts a node of the cluster cl01, and stores an access file for it.
func serveRemotely(t *testing.T, handler http.Handler) *httptest.Server {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	ca := newTestCA(t)
	csr, key, err := trust.NewRequest()
	node, nodeErr := ca.SignNode(csr, "c1", "s1", 1)
	user, userErr := ca.SignAdminRequest(csr, "c1", "anna")
	pair, pairErr := tls.X509KeyPair(node, key)
	dir, dirErr := client.ConfigDir()
	if err := errors.Join(err, nodeErr, userErr, pairErr, dirErr); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(handler)
	s.EnableHTTP2 = true
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.StartTLS()
	t.Cleanup(s.Close)
	file := client.Config{
		Cluster: "cl01", Address: s.Listener.Addr().String(), CA: string(trust.EncodeCertificates(ca.Certificate())),
		Certificate: string(user), Key: string(key),
	}
	if _, _, err := file.Store(dir); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRevocationIsNotBlamedOnClusterd(t *testing.T) {
	var revoked atomic.Bool
	running := make(chan struct{})
	s := serveRemotely(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if revoked.Swap(true) {
			refusal := connect.NewError(connect.CodePermissionDenied, errors.New("the certificate of anna was revoked"))
			_ = connect.NewErrorWriter().Write(w, r, refusal)
			return
		}
		close(running)
		<-r.Context().Done()
	}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		select {
		case <-running:
			s.CloseClientConnections()
		case <-ctx.Done():
		}
	}()
	res := newFake(t).runWith(ctx, strings.NewReader(""), "--cluster", "cl01", "user", "list")
	if res.status != client.ExitRefused || !strings.Contains(res.err, "was revoked") || strings.Contains(res.err, "stopped") {
		t.Errorf("a command whose connection a revocation has closed = %+v, want the status 4 and the revocation as the reason", res)
	}
}
