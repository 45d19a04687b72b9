package noded

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster/trust"
	"quorate/csv/csvpb"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// TestRemovedNodeLosesItsConnections checks that a removed node is disconnected and cannot reconnect.
func TestRemovedNodeLosesItsConnections(t *testing.T) {
	r := newRig(t)
	a, removed := r.start(1, 1), r.identity(3)
	dial := func() (*tls.Conn, error) {
		c, err := tls.Dial("tcp", a.addr(), removed.ClientTLS(1, csvpb.ALPN))
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = c.Close() })
		return c, c.SetReadDeadline(time.Now().Add(20 * time.Second))
	}
	conn, err := dial()
	must(t, err)
	wait.For(t, "the connection is noted", func() bool {
		a.Keeper.mu.Lock()
		defer a.Keeper.mu.Unlock()
		return len(a.peers) == 1
	})
	_, err = a.api.Trust(background, connect.NewRequest(&keeperpb.TrustRequest{Members: map[uint64][]byte{1: nil, 2: nil}, NextNode: 4}))
	must(t, err)
	for range 2 { // the second connection is refused in the handshake, which the client sees on its first read
		if _, err := conn.Read(make([]byte, 1)); err == nil || isTimeout(err) {
			t.Fatalf("Read on the connection of a removed node = %v, want the connection closed", err)
		}
		if conn, err = dial(); err != nil {
			return
		}
	}
}

func isTimeout(err error) bool {
	timeout, is := err.(interface{ Timeout() bool }) //nolint:errorlint // as a connection returns it
	return is && timeout.Timeout()
}

// TestNodedReportsItsTrustedCAs checks that noded reports its CAs even before it is configured. The cluster
// relies on that when it rotates the certificates.
func TestNodedReportsItsTrustedCAs(t *testing.T) {
	auth, err := trust.NewAuthority("cluster1")
	must(t, err)
	r := &rig{t: t, base: t.TempDir(), auth: auth}
	id := r.identity(1)
	k := &Keeper{o: Options{Clock: func() time.Duration { return time.Hour }}, id: id, log: zap.NewNop()}
	next, err := trust.NewAuthority("cluster1")
	must(t, err)
	clusterd, err := trust.Load(r.base + "/1/state/identity")
	must(t, err)
	must(t, clusterd.SetAuthorities([][]byte{auth.Certificate(), next.Certificate()}))
	res, err := service{k}.Trust(t.Context(), connect.NewRequest(&keeperpb.TrustRequest{Members: map[uint64][]byte{1: nil}, NextNode: 2}))
	must(t, err)
	if len(res.Msg.Authorities) != 2 || len(id.Authorities()) != 2 {
		t.Errorf("noded reports %d CAs and trusts %d, want 2 and 2", len(res.Msg.Authorities), len(id.Authorities()))
	}
}

// TestUnknownNodeGetsNoVolume checks that an unknown node is refused while clusterd keeps the member list
// current.
func TestUnknownNodeGetsNoVolume(t *testing.T) {
	r := newRig(t)
	cert, err := x509.ParseCertificate(r.identity(7).Shown())
	if err != nil {
		t.Fatal(err)
	}
	now := time.Hour
	k := &Keeper{
		o: Options{Clock: func() time.Duration { return now }}, log: zap.NewNop(),
		conf: &config{Members: trust.Members{Keys: map[uint64][]byte{1: nil}, Next: 5}},
	}
	if err := k.admits(cert); err != nil {
		t.Errorf("admits before clusterd has sent the members = %v, want nil", err)
	}
	k.membersAt = now
	if err := k.admits(cert); !errors.Is(err, trust.ErrUnknown) {
		t.Errorf("admits after clusterd has sent the members = %v, want ErrUnknown", err)
	}
	now += membersLife
	if err := k.admits(cert); err != nil {
		t.Errorf("when clusterd is silent: %v", err)
	}
}
