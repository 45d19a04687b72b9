package client

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/host/files/durable"
	"quorate/internal/bounded"
)

// Expires returns when the certificate of a configuration expires.
func (c Config) Expires() time.Time {
	if cert := c.leaf(); cert != nil {
		return cert.NotAfter
	}
	return time.Time{}
}

func (c Config) leaf() *x509.Certificate {
	pair, _, err := c.keys()
	if err != nil {
		return nil
	}
	return pair.Leaf
}

// Renew writes a new key and certificate to the access file if at most a third of the current certificate's
// lifetime is left. The old certificate stays valid until it expires, so other copies of the file keep
// working.
func (c Config) Renew(ctx context.Context, cluster *Client, now time.Time) error {
	cert := c.leaf()
	if c.path == "" || cert == nil || cert.NotAfter.Sub(now) > cert.NotAfter.Sub(cert.NotBefore)/3 {
		return nil
	}
	path, err := filepath.EvalSymlinks(c.path) // preserve a symlink
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	// Rewrite the file first to check that it is writable. Otherwise every use would issue a certificate that
	// cannot be stored.
	text, err := bounded.ReadFile(path, bounded.Settings)
	if err != nil {
		return err
	}
	if err := durable.WriteLike(path, text, info); err != nil {
		return err
	}
	csr, key, err := newRequest()
	if err != nil {
		return err
	}
	res, err := cluster.Cluster.UserRenew(ctx, connect.NewRequest(&apipb.UserRenewRequest{SigningRequest: csr}))
	if err != nil {
		return err
	}
	c.Certificate = string(res.Msg.Certificate)
	c.Key = string(key)
	c.CA = string(res.Msg.Ca)
	if _, _, err := c.keys(); err != nil {
		return err
	}
	if text, err = c.Encode(); err != nil {
		return err
	}
	return durable.WriteLike(path, text, info)
}

// newRequest generates a key (PEM) and a signing request for it (PKCS #10, DER). The cluster takes the names
// for the certificate from its own list of users.
func newRequest() (csr, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if csr, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	return csr, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}
