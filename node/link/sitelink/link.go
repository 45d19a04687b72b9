// Package sitelink connects two clusters that replicate VMs to each other, and transfers restore points
// between them.
//
// node/sites and node/agent/backupjob call it. The two clusters share no CA: each has its own key for the
// other, and learned the other's public key at enrolment. The TLS server name identifies the pair of
// clusters.
//
// Caveats: the other cluster may be compromised, so every message and list has a size limit.
package sitelink

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/node/link/sitelink/sitepb"
)

// ALPN is the protocol on clusterd's port.
const ALPN = "quorate-site"

const (
	// dialTimeout is how long one address of the other cluster may take to answer.
	dialTimeout = 5 * time.Second
	// dialNext is the delay before the next address is tried in parallel.
	dialNext = 500 * time.Millisecond
	// stall is the default timeout for one message.
	stall = 3 * time.Minute
	// maxMessage is the size limit of a message in bytes, and maxMoment that of the message with a VM's small
	// files.
	maxMessage = 2 << 20
	maxMoment  = 80 << 20
)

// NewKey returns a private key for a peer, as the database keeps it.
func NewKey() string {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // never fails
	return hex.EncodeToString(seed)
}

func private(key string) (ed25519.PrivateKey, error) {
	seed, err := hex.DecodeString(key)
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, errors.New("this cluster has no key for it: enrol the clusters again with `clusterctl replica peer enroll`")
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// Public returns the public part of a key of NewKey.
func Public(key string) []byte {
	k, err := private(key)
	if err != nil {
		return nil
	}
	return k.Public().(ed25519.PublicKey)
}

// KeyOf returns the public key that the other side of a connection has proved to have.
func KeyOf(cs tls.ConnectionState) []byte {
	if len(cs.PeerCertificates) == 0 {
		return nil
	}
	key, _ := cs.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	return key
}

// TLS returns the configuration for either side of a peer connection. If the peer's key is not known yet, any
// key is accepted. The certificates only carry the keys; their other fields are ignored.
func TLS(p *pb.Peer) (*tls.Config, error) {
	key, err := private(p.OwnKey)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{ALPN}, ServerName: p.Id, SessionTicketsDisabled: true,
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		ClientAuth:   tls.RequireAnyClientCert, InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if shown := KeyOf(cs); len(shown) == 0 || len(p.Key) > 0 && !ed25519.PublicKey(p.Key).Equal(ed25519.PublicKey(shown)) {
				return errors.New("it is not the cluster that was enrolled")
			}
			return nil
		},
	}, nil
}

// Conn is a connection to the other cluster. One goroutine may read while another writes.
type Conn struct {
	conn net.Conn
	in   *bufio.Reader
	stop func() bool
}

// NewConn wraps a connection, and closes it when ctx is cancelled.
func NewConn(ctx context.Context, conn net.Conn) *Conn {
	return &Conn{conn, bufio.NewReader(conn), context.AfterFunc(ctx, func() { _ = conn.Close() })}
}

// Close closes the connection.
func (c *Conn) Close() {
	c.stop()
	_ = c.conn.Close() // everything important was acknowledged
}

// Dial connects to a node of a peer: the first one that answers, in the order of their addresses.
func Dial(ctx context.Context, p *pb.Peer) (*Conn, error) {
	conf, err := TLS(p)
	if err != nil {
		return nil, err
	}
	type attempt struct {
		conn net.Conn
		err  error
	}
	dialing, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan attempt)
	dial := func(address string) {
		ctx, cancel := context.WithTimeout(dialing, dialTimeout)
		defer cancel()
		conn, err := (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", address)
		select {
		case done <- attempt{conn, err}:
		case <-dialing.Done():
			if conn != nil {
				_ = conn.Close()
			}
		}
	}
	var first error
	for next, open := 0, 0; next < len(p.Addresses) || open > 0; {
		if next < len(p.Addresses) {
			go dial(p.Addresses[next])
			next, open = next+1, open+1
		}
		select {
		case a := <-done:
			if a.err == nil {
				return NewConn(ctx, a.conn), nil
			}
			first, open = cmp.Or(first, a.err), open-1
		case <-time.After(dialNext):
		case <-ctx.Done():
			return nil, fmt.Errorf("%s does not answer: %w", p.Name, context.Cause(ctx))
		}
	}
	return nil, fmt.Errorf("%s does not answer: %w", p.Name, cmp.Or(first, errors.New("it has no address")))
}

// Write sends a message.
func (c *Conn) Write(m proto.Message) error {
	if err := c.conn.SetWriteDeadline(time.Now().Add(stall)); err != nil {
		return err
	}
	_, err := protodelim.MarshalTo(c.conn, m)
	return err
}

// Read receives a message within a timeout. With 0 it waits indefinitely, and TCP keepalives detect a broken
// link.
func (c *Conn) Read(m proto.Message, within time.Duration) error {
	var deadline time.Time
	if within > 0 {
		deadline = time.Now().Add(within)
	}
	if err := c.conn.SetReadDeadline(deadline); err != nil {
		return err
	}
	most := int64(maxMessage)
	if _, is := m.(*sitepb.Moment); is {
		most = maxMoment
	}
	return protodelim.UnmarshalOptions{MaxSize: most}.UnmarshalFrom(c.in, m)
}

// Refusal is the other cluster's reason for not doing what was asked.
type Refusal struct{ Peer, Reason string }

func (r *Refusal) Error() string { return r.Peer + " answers: " + r.Reason }

// maxReason is how much of a refusal is kept, in bytes.
const maxReason = 1000

// answer receives an Answer. A refusal is an error.
func (c *Conn) answer(peer string, within time.Duration) (*sitepb.Answer, error) {
	a := &sitepb.Answer{}
	if err := c.Read(a, within); err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", peer, err)
	}
	if a.Refusal != "" {
		return nil, &Refusal{peer, string([]rune(a.Refusal[:min(len(a.Refusal), maxReason)]))}
	}
	return a, nil
}

// Ask sends a request to a peer, and waits for its answer until ctx ends.
func Ask(ctx context.Context, p *pb.Peer, r *sitepb.Request) (*sitepb.Answer, error) {
	c, err := Dial(ctx, p)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if err := c.Write(r); err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", p.Name, err)
	}
	return c.answer(p.Name, 0)
}
