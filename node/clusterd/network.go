package clusterd

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"quorate/node/servers/networks"
	"quorate/node/servers/upkeep"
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

// startNetworks returns this server's networks. It listens to the switches from the start, so that it knows a port when its link fails.
func (n *Node) startNetworks() *networks.Local {
	local := &networks.Local{Name: n.opt.Name, Root: n.opt.SystemRoot, Joined: n.Joined}
	local.APIPort, _ = n.opt.APIPort() // the options were validated
	if (&upkeep.Server{Root: n.opt.SystemRoot}).CheckManaged() != nil {
		return local
	}
	if stop, err := local.ListenToSwitches(); err != nil {
		n.log.Warn("the switch ports of the NICs are not known", zap.Error(err))
	} else {
		n.cleanup = append(n.cleanup, stop)
	}
	return local
}
