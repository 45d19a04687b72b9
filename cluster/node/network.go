package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"
)

// userTimeout is for how long a peer may leave data unacknowledged.
const userTimeout = 1500 * time.Millisecond

// Dial connects to a node and verifies its identity.
func (m *part) Dial(ctx context.Context, peer uint64, addr, proto string) (net.Conn, error) {
	d := &net.Dialer{KeepAlive: time.Second, Control: setUserTimeout}
	if own := m.n.opt.Addresses; len(own) > 0 { // the kernel would choose one address for all nodes on this server
		d.LocalAddr = &net.TCPAddr{IP: net.ParseIP(own[0].Host)}
	}
	raw, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	conf := m.id.ClientTLS(peer, proto)
	conf.DynamicRecordSizingDisabled = true
	conn := tls.Client(raw, conf)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("node %d at %s: %w", peer, addr, err)
	}
	return conn, nil
}
