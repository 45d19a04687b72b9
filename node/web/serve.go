package web

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"
	"golang.org/x/net/netutil"

	"quorate/node/link/listen"
	"quorate/node/options"
)

// Limits on browser connections to a node. Each open page uses one connection.
const (
	maxConnections = 1000
	headerTimeout  = 5 * time.Second
	requestTimeout = 30 * time.Second
	idleTimeout    = 2 * time.Minute
)

// Serve serves the console at the configured address until stop is called. A failure is logged and does not
// stop the node.
func (c *Console) Serve(o options.Console) (stop func()) {
	if o.Off() {
		return func() {}
	}
	c.configured.Store(&o)
	return listen.Keep(o.Listen, c.Log, func(ctx context.Context, l net.Listener) error {
		c.Log.Info("serving the web console", zap.Stringer("address", l.Addr()))
		complaints, err := zap.NewStdLogAt(c.Log, zap.DebugLevel) // any client can trigger these errors
		if err != nil {
			return err
		}
		conf := &tls.Config{
			MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
			GetConfigForClient: c.tlsConfig,
		}
		s := &http.Server{
			Handler: c.Handler(), TLSConfig: conf, ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, IdleTimeout: idleTimeout,
			ErrorLog: complaints,
		}
		s.BaseContext = func(net.Listener) context.Context { return ctx } // Close does not end open screens
		defer context.AfterFunc(ctx, func() { _ = s.Close() })()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go c.server.Record(ctx)
		return s.ServeTLS(netutil.LimitListener(l, maxConnections), "", "")
	})
}

// tlsConfig returns the TLS configuration for a connection. Browsers may present a user certificate.
func (c *Console) tlsConfig(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}
	if pool := c.Cluster.UserAuthorities(); pool != nil {
		conf.ClientCAs, conf.ClientAuth = pool, tls.VerifyClientCertIfGiven
	}
	host := hello.ServerName
	if host == "" { // a browser that connects to an IP address sends no server name (RFC 6066, section 3)
		var err error
		if host, _, err = net.SplitHostPort(hello.Conn.LocalAddr().String()); err != nil {
			return nil, err
		}
	}
	cert, err := c.certificateFor(host)
	if err != nil {
		return nil, err
	}
	conf.Certificates = []tls.Certificate{*cert}
	return conf, nil
}
