// Package listen implements clusterd's single TLS port, which multiplexes protocols by ALPN (RFC 7301), and
// its Unix socket for root.
//
// It is called by node/clusterd. Unauthenticated clients cannot lock others out: their connections are limited
// in total and per address.
package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/internal/bounded"
	"quorate/node/link/peer"
	"quorate/node/link/sitelink"
)

const (
	handshakeTimeout = 5 * time.Second
	// maxStrangers limits the connections that are in their handshake, and separately those that are open for
	// enrolment. maxPerSource limits them per address; a node that reconnects after a restart opens about ten
	// at once.
	maxStrangers = 256
	maxPerSource = 32
	// StrangersIdle is the idle timeout of enrolment connections. It is longer than the creator's
	// (IdleConnTimeout in Open), so that no request is sent on a connection that was just closed.
	StrangersIdle = 2 * time.Minute
)

// Server accepts connections on the TLS port and dispatches them by protocol.
type Server struct {
	log    *zap.Logger
	l      net.Listener
	config *tls.Config
	handle func(proto string, conn *tls.Conn) // takes the connection over
	http   map[string]*queueListener          // by protocol
	wg     sync.WaitGroup
	// handshakes tracks connections whose peer is not authenticated yet.
	handshakes *bounded.Connections
	// enrolling tracks enrolment and login connections, which have no client certificate.
	enrolling *bounded.Connections
}

// New returns a server for a listener. Connections whose protocol has no Queue are passed to handle.
func New(l net.Listener, config *tls.Config, log *zap.Logger, handle func(string, *tls.Conn)) *Server {
	return &Server{
		log: log, l: l, config: config, handle: handle, http: map[string]*queueListener{},
		handshakes: bounded.NewConnections(maxStrangers, maxPerSource),
		enrolling:  bounded.NewConnections(maxStrangers, maxPerSource),
	}
}

// Queue returns a listener for the connections of the given protocols.
func (s *Server) Queue(protos ...string) net.Listener {
	q := &queueListener{addr: s.l.Addr(), conns: make(chan net.Conn), done: make(chan struct{})}
	for _, p := range protos {
		s.http[p] = q
	}
	return q
}

// Run begins to accept.
func (s *Server) Run() {
	s.wg.Go(func() {
		for {
			conn, err := s.l.Accept()
			if err != nil {
				if errors.Is(err, net.ErrClosed) {
					return
				}
				s.log.Warn("accept", zap.Error(err))
				time.Sleep(50 * time.Millisecond) // out of descriptors: others must end first
				continue
			}
			shaken := s.handshakes.Add(conn)
			s.wg.Go(func() { s.handshake(conn, shaken) })
		}
	})
}

// handshake performs the TLS handshake of a connection, calls shaken, and dispatches the connection.
func (s *Server) handshake(raw net.Conn, shaken func()) {
	conn := tls.Server(raw, s.config)
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	err := conn.HandshakeContext(ctx)
	cancel()
	shaken()
	if err != nil {
		s.log.Debug("a connection was refused", zap.Stringer("from", raw.RemoteAddr()), zap.Error(err))
		raw.Close()
		return
	}
	state := conn.ConnectionState()
	// the handshake has verified the certificate; a new peer cluster may present any
	if len(state.PeerCertificates) > 0 && state.NegotiatedProtocol != sitelink.ALPN {
		s.handshakes.Trust(raw)
	}
	proto := state.NegotiatedProtocol
	if q := s.http[proto]; q != nil {
		if proto == peer.ALPNEnroll || proto == peer.ALPNLogin {
			// http.Server closes TLS connections of protocols that it does not
			// know; as a plain one it speaks HTTP/1.1 over it.
			q.put(&countedConn{Conn: conn, remove: s.enrolling.Add(raw)})
			return
		}
		q.put(conn)
		return
	}
	s.handle(proto, conn)
}

// Close stops the server and closes all unauthenticated connections.
func (s *Server) Close() {
	s.l.Close()
	s.handshakes.Close()
	for _, q := range s.http {
		_ = q.Close()
	}
	s.wg.Wait()
	s.enrolling.Close()
}

// countedConn counts against a connection limit until it is closed.
type countedConn struct {
	net.Conn
	remove func()
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.remove()
	return c.Conn.Close()
}

// queueListener gives connections to an http.Server that were accepted elsewhere.
type queueListener struct {
	addr  net.Addr
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (q *queueListener) put(c net.Conn) {
	select {
	case q.conns <- c:
	case <-q.done:
		c.Close()
	}
}

// Accept implements net.Listener.
func (q *queueListener) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (q *queueListener) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

// Addr implements net.Listener.
func (q *queueListener) Addr() net.Addr { return q.addr }

// Unix creates the Unix socket, accessible only to root.
func Unix(path string) (net.Listener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// PlainHTTP serves HTTP/1 and HTTP/2 without TLS, for the socket.
func PlainHTTP(h http.Handler) *http.Server {
	p := new(http.Protocols)
	p.SetHTTP1(true)
	p.SetUnencryptedHTTP2(true)
	return &http.Server{Handler: h, Protocols: p, ReadHeaderTimeout: handshakeTimeout}
}

// TLSHTTP returns a server for connections whose TLS handshake is complete.
func TLSHTTP(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, TLSConfig: &tls.Config{NextProtos: []string{peer.ALPNHTTP2, peer.ALPNHTTP1}}, ReadHeaderTimeout: handshakeTimeout,
	}
}

// Offers reports whether a client offers a protocol.
func Offers(hello *tls.ClientHelloInfo, proto string) bool {
	return slices.Contains(hello.SupportedProtos, proto)
}
