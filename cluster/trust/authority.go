package trust

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/url"
)

// Authority is the cluster's CA with its key. Only a few members hold the key; the others ask them to sign.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewAuthority creates the CA of a new cluster.
func NewAuthority(clusterID string) (*Authority, error) {
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	t, err := template("Quorate cluster " + clusterID)
	if err != nil {
		return nil, err
	}
	t.IsCA = true
	t.BasicConstraintsValid = true
	t.KeyUsage = x509.KeyUsageCertSign
	t.MaxPathLenZero = true
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Authority{cert: cert, key: key}, nil
}

// ParseAuthority parses a CA from its PEM certificate and key.
func ParseAuthority(certPEM, keyPEM []byte) (*Authority, error) {
	cert, err := decodeCert(certPEM)
	if err != nil {
		return nil, fmt.Errorf("the CA certificate: %w", err)
	}
	key, err := decodeKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("the CA key: %w", err)
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, fmt.Errorf("the CA key does not match its certificate")
	}
	return &Authority{cert: cert, key: key}, nil
}

// PEM returns certificate and key.
func (a *Authority) PEM() (cert, key []byte, err error) {
	key, err = encodeKey(a.key)
	return encodeCert(a.cert.Raw), key, err
}

// SignNode makes a node's certificate from its signing request (PKCS #10 in DER). It uses only the
// public key of the request; the names are the cluster's.
func (a *Authority) SignNode(csr []byte, clusterID, name string, nodeID uint64) ([]byte, error) {
	req, err := parseRequest(csr)
	if err != nil {
		return nil, fmt.Errorf("the signing request of node %s: %w", name, err)
	}
	t, err := template(name)
	if err != nil {
		return nil, err
	}
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	t.DNSNames = []string{name}
	t.URIs = []*url.URL{nodeURI(clusterID, nodeID)}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, req.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	return encodeCert(der), nil
}

// SignAdmin makes an administrator's certificate with a new key, both as PEM.
func (a *Authority) SignAdmin(clusterID, user string) (certPEM, keyPEM []byte, err error) {
	csr, keyPEM, err := NewRequest()
	if err != nil {
		return nil, nil, err
	}
	certPEM, err = a.SignAdminRequest(csr, clusterID, user)
	return certPEM, keyPEM, err
}

// SignAdminRequest makes an administrator's certificate from a signing request (PKCS #10 in DER).
// It uses only the public key of the request.
func (a *Authority) SignAdminRequest(csr []byte, clusterID, user string) ([]byte, error) {
	req, err := parseRequest(csr)
	if err != nil {
		return nil, fmt.Errorf("the signing request of %s: %w", user, err)
	}
	t, err := template(user)
	if err != nil {
		return nil, err
	}
	t.NotAfter = t.NotBefore.Add(backdate + adminValidity)
	t.KeyUsage = x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	t.URIs = []*url.URL{adminURI(clusterID, user)}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, req.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	return encodeCert(der), nil
}

// Certificate is the authority's own certificate, in DER.
func (a *Authority) Certificate() []byte { return a.cert.Raw }

// NewRequest makes a key (PEM), and a signing request for it (PKCS #10, DER).
func NewRequest() (csr, keyPEM []byte, err error) {
	key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	if csr, err = request(key); err != nil {
		return nil, nil, err
	}
	keyPEM, err = encodeKey(key)
	return csr, keyPEM, err
}

func request(key *ecdsa.PrivateKey) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{Subject: pkix.Name{CommonName: "quorate"}}, key)
}

// parseRequest reads a signing request, and checks that its sender has the key.
func parseRequest(csr []byte) (*x509.CertificateRequest, error) {
	req, err := x509.ParseCertificateRequest(csr)
	if err != nil {
		return nil, err
	}
	return req, req.CheckSignature()
}
