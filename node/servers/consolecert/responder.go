package consolecert

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"quorate/internal/webcert"
)

const (
	// challengePort is where an ACME server asks (RFC 8555, section 8.3).
	challengePort = ":80"
	// An ACME server asks from a few places, and each request is small.
	maxConnections = 32
	requestTimeout = 10 * time.Second
)

// Responder serves the responses to the challenges of an order.
type Responder struct {
	// Listen is options.Node.ChallengeListen.
	Listen string

	ordering sync.Mutex

	mu       sync.Mutex
	server   *http.Server // nil while the port is closed
	listener net.Listener
	expiry   *time.Timer
}

// Serve replaces the responses, and serves them for the longest time of an order. Without any it closes the port.
func (r *Responder) Serve(responses map[string]string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.server != nil {
		r.expiry.Stop()
		_ = r.server.Close()
		_ = r.listener.Close() // the server does not know it until its goroutine has run
		r.server = nil
	}
	if len(responses) == 0 {
		return nil
	}
	listener, err := net.Listen("tcp", cmp.Or(r.Listen, challengePort))
	if err != nil {
		return fmt.Errorf("cannot serve the challenges of ACME: %w", err)
	}
	handler := webcert.ChallengeHandler(func(token string) (string, bool) {
		response, known := responses[token]
		return response, known
	})
	server := &http.Server{Handler: handler, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout}
	r.server, r.listener = server, listener
	r.expiry = time.AfterFunc(orderTimeout, func() { _ = server.Close() })
	go func() { _ = server.Serve(netutil.LimitListener(listener, maxConnections)) }()
	return nil
}
