// Package syslogtest has certificates and a syslog server on loopback, for tests.
package syslogtest

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Identity is a self-signed certificate for 127.0.0.1, which is its own CA.
type Identity struct {
	Certificate, Key string // in PEM
	Fingerprint      string // SHA-256
}

// NewIdentity makes a key and its certificate.
func NewIdentity(t testing.TB, name string) Identity {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(certificate)
	return Identity{
		Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
		Key:         string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
		Fingerprint: hex.EncodeToString(sum[:]),
	}
}

// Server collects messages.
type Server struct {
	Identity
	Address string
	// Broken makes the server close each connection after the handshake, without reading.
	Broken atomic.Bool

	mu       sync.Mutex
	messages strings.Builder
}

// Start runs a server until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	s := &Server{Identity: NewIdentity(t, "logs")}
	pair, err := tls.X509KeyPair([]byte(s.Certificate), []byte(s.Key))
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s.Address = l.Addr().String()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go s.serve(conn.(*tls.Conn))
		}
	}()
	return s
}

func (s *Server) serve(conn *tls.Conn) {
	defer conn.Close()
	if conn.Handshake() != nil || s.Broken.Load() {
		return
	}
	for in := bufio.NewReader(conn); ; {
		digits, err := in.ReadString(' ')
		var length int
		if _, bad := fmt.Sscan(digits, &length); err != nil || bad != nil {
			return
		}
		message := make([]byte, length)
		if _, err := io.ReadFull(in, message); err != nil {
			return
		}
		s.mu.Lock()
		s.messages.Write(append(message, '\n'))
		s.mu.Unlock()
	}
}

// Messages returns all messages so far, each on a line.
func (s *Server) Messages() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.messages.String()
}
