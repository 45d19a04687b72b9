package clusterd

import (
	"crypto/x509"
	"net"
	"sync"
)

// links tracks the long-lived connections of members and users. Certificates are only checked on connect, so
// the connections of a member or user that is removed later must be closed.
type links struct {
	mu   sync.Mutex
	open map[net.Conn]*x509.Certificate
}

// add tracks a connection until the returned function is called.
func (l *links) add(conn net.Conn, cert *x509.Certificate) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[net.Conn]*x509.Certificate{}
	}
	l.open[conn] = cert
	return func() { l.remove(conn) }
}

func (l *links) remove(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.open, conn)
}

// closeUnauthorized closes the connections of peers that are no longer admitted. It does not wait, because Close notifies
// the peer, which may no longer be reading.
func (l *links) closeUnauthorized(admits func(*x509.Certificate) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn, cert := range l.open {
		if admits(cert) != nil {
			delete(l.open, conn)
			go func() { _ = conn.Close() }()
		}
	}
}
