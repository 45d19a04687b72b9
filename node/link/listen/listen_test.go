package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/node/link/peer"
)

// TestSilentConnectionsKeepNobodyOut checks that idle connections do not lock out other clients, from the
// same address or another.
func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	streams := make(chan string, 1)
	s := New(l, self.ServerTLS(peer.ALPNRaft), zap.NewNop(), func(proto string, conn *tls.Conn) {
		conn.Close()
		streams <- proto
	})
	s.Run()
	defer s.Close()
	from := func(host string) *net.Dialer {
		return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}, Timeout: handshakeTimeout}
	}
	for range 2 * maxStrangers {
		c, err := from("127.0.0.2").DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		c, err := tls.DialWithDialer(from(host), "tcp", l.Addr().String(), trust.PinnedTLS(self.Fingerprint(), peer.ALPNRaft))
		if err != nil {
			t.Errorf("from %s: %v", host, err)
			continue
		}
		c.Close()
		if got := <-streams; got != peer.ALPNRaft {
			t.Errorf("protocol of the stream from %s = %q, want %q", host, got, peer.ALPNRaft)
		}
	}
}

// TestSilentStrangerIsClosed checks that an enrolment connection without a request is closed after a few
// seconds.
func TestSilentStrangerIsClosed(t *testing.T) {
	t.Parallel()
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(l, self.ServerTLS(peer.ALPNEnroll), zap.NewNop(), nil)
	web := TLSHTTP(http.NotFoundHandler())
	queue := s.Queue(peer.ALPNEnroll) // before the first connection
	go func() { _ = web.Serve(queue) }()
	s.Run()
	defer s.Close()
	defer web.Close()
	c, err := tls.Dial("tcp", l.Addr().String(), trust.PinnedTLS(self.Fingerprint(), peer.ALPNEnroll))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetReadDeadline(time.Now().Add(4 * handshakeTimeout)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("Read on a silent connection = %v, want it closed by the server", err)
	}
}

// TestOnePortTellsProtocolsApart checks that ALPN separates enrolment over HTTP from streams.
func TestOnePortTellsProtocolsApart(t *testing.T) {
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	streams := make(chan string, 1)
	s := New(l, self.ServerTLS(peer.ALPNEnroll, peer.ALPNRaft), zap.NewNop(), func(proto string, conn *tls.Conn) {
		conn.Close()
		streams <- proto
	})
	web := TLSHTTP(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "enrol here") }))
	go web.Serve(s.Queue(peer.ALPNEnroll))
	s.Run()
	defer s.Close()
	defer web.Close()
	dial := func(proto string) (*tls.Conn, error) {
		return tls.Dial("tcp", l.Addr().String(), trust.PinnedTLS(self.Fingerprint(), proto))
	}
	c, err := dial(peer.ALPNRaft)
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	if got := <-streams; got != peer.ALPNRaft {
		t.Errorf("protocol of the stream = %q, want %q", got, peer.ALPNRaft)
	}
	hc := &http.Client{
		Transport: &http.Transport{DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return dial(peer.ALPNEnroll) }},
	}
	res, err := hc.Get("https://s1/")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if body, _ := io.ReadAll(res.Body); string(body) != "enrol here" {
		t.Errorf("HTTP body = %q, want \"enrol here\"", body)
	}
	if _, err := dial("gopher"); err == nil {
		t.Error("dial with an unknown protocol succeeded")
	}
	hc.CloseIdleConnections()
}
