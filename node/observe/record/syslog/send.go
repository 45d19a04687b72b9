package syslog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"quorate/internal/catalog"
)

const (
	// Timeout limits one call of Send.
	Timeout = 15 * time.Second
	// refusalTime is how long a server gets to refuse the client. With TLS 1.3 it checks the client's certificate after the client's
	// handshake has ended, and rsyslog then simply closes the connection.
	refusalTime = 300 * time.Millisecond
)

// Send sends messages over a connection of their own. After an error, the server may have got some of them.
func (s Server) Send(ctx context.Context, messages []Message) error {
	config, err := s.tlsConfig()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, catalog.SyslogSilent.Err())
	defer cancel()
	raw, err := (&net.Dialer{}).DialContext(ctx, "tcp", s.Address)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	var frames []byte
	for _, m := range messages {
		frames = m.appendFrame(frames)
	}
	if err := deliver(tls.Client(raw, config), frames); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// deliver takes the orderly end of the connection as the acknowledgement. A server answers the client's close_notify by closing
// (RFC 5425, section 4.4), and it reads that only after all messages. If it closes with unread data, TCP resets the connection.
func deliver(conn *tls.Conn, frames []byte) error {
	began := time.Now()
	if err := conn.Handshake(); err != nil {
		return err
	}
	handshakeTime := time.Since(began) // at least one round trip
	if _, err := conn.Write(frames); err != nil {
		return catalog.SyslogClosed.Err(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(refusalTime + handshakeTime)); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, conn); !errors.Is(err, os.ErrDeadlineExceeded) {
		return catalog.SyslogClosed.Err(cmp.Or(err, io.EOF))
	}
	if err := errors.Join(conn.SetReadDeadline(time.Time{}), conn.CloseWrite()); err != nil {
		return catalog.SyslogClosed.Err(err)
	}
	if tcp, is := conn.NetConn().(*net.TCPConn); is {
		_ = tcp.CloseWrite() // for a server that ignores close_notify; it fails if the server has closed already
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		return catalog.SyslogClosed.Err(err)
	}
	return nil
}
