package trust

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"quorate/host/files/durable"
)

// The files in an identity directory.
const (
	keyFile      = "node.key"
	selfCertFile = "self.crt"
	nodeCertFile = "node.crt"
	// nextCertFile is the certificate that the node uses as soon as all nodes trust its CA.
	nextCertFile = "next.crt"
	// caCertFile holds the concatenated certificates of all trusted CAs.
	caCertFile = "ca.crt"
	// caKeyFile exists only on the few nodes that sign certificates.
	caKeyFile     = "ca.key"
	gossipKeyFile = "gossip.key"
)

// Bundle makes a node a member. The node gets it once, over the enrolment connection. A node that
// does not sign certificates gets no CAKey.
type Bundle struct {
	NodeCert, CACert, CAKey []byte // PEM
	GossipKey               []byte
}

// Self is the identity of a node before it is in a cluster.
type Self struct {
	dir  string
	key  *ecdsa.PrivateKey
	cert tls.Certificate
}

// OpenSelf reads the node's own key and self-signed certificate from dir, and creates them at the
// first start. name is the node's host name.
func OpenSelf(dir, name string) (*Self, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, selfCertFile)); errors.Is(err, fs.ErrNotExist) {
		if err := createSelf(dir, name); err != nil {
			return nil, fmt.Errorf("create the node's identity in %s: %w", dir, err)
		}
	}
	keyText, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, err
	}
	key, err := decodeKey(keyText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, keyFile), err)
	}
	certText, err := os.ReadFile(filepath.Join(dir, selfCertFile))
	if err != nil {
		return nil, err
	}
	cert, err := tls.X509KeyPair(certText, keyText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, selfCertFile), err)
	}
	return &Self{dir: dir, key: key, cert: cert}, nil
}

func createSelf(dir, name string) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	t, err := template(name)
	if err != nil {
		return err
	}
	t.DNSNames = []string{name}
	t.KeyUsage = x509.KeyUsageDigitalSignature
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return err
	}
	keyText, err := encodeKey(key)
	if err != nil {
		return err
	}
	// The certificate last: its existence shows that the key is complete.
	if err := durable.Write(filepath.Join(dir, keyFile), keyText, 0o600); err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, selfCertFile), encodeCert(der), 0o600)
}

// Fingerprint returns the fingerprint of the self-signed certificate.
func (s *Self) Fingerprint() string { return Fingerprint(s.cert.Certificate[0]) }

// Request is a signing request (PKCS #10, DER) for the node's key.
func (s *Self) Request() ([]byte, error) {
	return request(s.key)
}

// ServerTLS is the TLS configuration of a server that is not in a cluster.
func (s *Self) ServerTLS(alpn ...string) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.cert}, NextProtos: alpn}
}

// Join stores what makes the node a member. The node's certificate is written last: without it the
// node is not in a cluster, whatever other files exist.
func (s *Self) Join(b Bundle) (*Identity, error) {
	if len(b.GossipKey) != 32 {
		return nil, fmt.Errorf("the gossip key has %d bytes, but needs 32", len(b.GossipKey))
	}
	keyText, err := encodeKey(s.key)
	if err != nil {
		return nil, err
	}
	if _, err := parseMaterial(b, keyText); err != nil {
		return nil, err
	}
	if err := s.Leave(); err != nil { // what an interrupted join has left
		return nil, err
	}
	for _, f := range []struct {
		name string
		data []byte
	}{{caCertFile, b.CACert}, {caKeyFile, b.CAKey}, {gossipKeyFile, b.GossipKey}, {nodeCertFile, b.NodeCert}} {
		if len(f.data) == 0 {
			continue
		}
		if err := durable.Write(filepath.Join(s.dir, f.name), f.data, 0o600); err != nil {
			return nil, err
		}
	}
	return Load(s.dir)
}

// Leave deletes the node's membership.
func (s *Self) Leave() error {
	for _, name := range []string{nodeCertFile, nextCertFile, caKeyFile, caCertFile, gossipKeyFile} {
		if err := os.Remove(filepath.Join(s.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// PinnedTLS is for a connection to a node that is not in a cluster, which is identified by the
// fingerprint of its self-signed certificate. Without a fingerprint any certificate is accepted,
// and the enrolment's proof must bind it (see Proof).
func PinnedTLS(fingerprint string, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: slices.Clone(alpn),
		InsecureSkipVerify: true, // pinned below
		VerifyConnection: func(cs tls.ConnectionState) error {
			got := Fingerprint(cs.PeerCertificates[0].Raw)
			if fingerprint != "" && got != fingerprint {
				return fmt.Errorf("the node's certificate is %.16s…, but its enrolment line names %.16s…: "+
					"get a new line from `clusterctl node enroll` on that node, and transfer it so that nobody can change it", got, fingerprint)
			}
			return nil
		},
	}
}
