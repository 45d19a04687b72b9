// Package trust implements the cluster's certificate authority (CA), the identity of its nodes, and the
// enrolment that gives a new node its identity.
//
// Every node creates its own key at its first start. Before it joins a cluster, it uses a self-signed
// certificate, which its enrolment line pins. Afterwards it uses a certificate signed by the cluster's CA,
// with a URI that names cluster and node: quorate://CLUSTER/node/ID. All traffic between nodes is mutual TLS
// 1.3, and both sides check that URI. An administrator has a client certificate,
// quorate://CLUSTER/admin/USER, which is valid only for the API.
//
// node/clusterd and the daemons call it. It opens no connections and makes no cluster decisions; it builds
// configurations for crypto/tls.
//
// Caveats: a certificate proves the identity of a node, but not that it is still a member. The function given
// to Admit checks that in the database. The dates of certificates are not checked here, so that no wrong clock
// stops a cluster.
package trust

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// ErrUnjoined is returned by Load for a node that is not in a cluster.
var ErrUnjoined = errors.New("this node is not in a cluster")

// validity is the lifetime of CA and node certificates. They are replaced before they expire.
const validity = 20 * 365 * 24 * time.Hour

// adminValidity is how long an administrator's certificate is valid.
const adminValidity = 365 * 24 * time.Hour

// backdate allows for the clocks of those who check dates: browsers and older versions.
const backdate = 24 * time.Hour

// RenewableFrom returns when a certificate becomes due for renewal: when a third of its lifetime is left.
func RenewableFrom(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 3)
}

// Fingerprint is the SHA-256 of a certificate in DER, in hexadecimal.
func Fingerprint(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

func newKey() (*ecdsa.PrivateKey, error) {
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}

func serial() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}

// nodeURI identifies a node in its certificate.
func nodeURI(clusterID string, nodeID uint64) *url.URL {
	return &url.URL{Scheme: "quorate", Host: clusterID, Path: "/node/" + strconv.FormatUint(nodeID, 10)}
}

// PeerNode reads cluster and node from a verified certificate.
func PeerNode(cert *x509.Certificate) (clusterID string, nodeID uint64, err error) {
	for _, u := range cert.URIs {
		if u.Scheme != "quorate" {
			continue
		}
		id, err := strconv.ParseUint(strings.TrimPrefix(u.Path, "/node/"), 10, 64)
		if err != nil || id == 0 {
			return "", 0, fmt.Errorf("certificate %q has no valid node in %q", cert.Subject.CommonName, u)
		}
		return u.Host, id, nil
	}
	return "", 0, fmt.Errorf("certificate %q does not belong to a node: it has no quorate:// name", cert.Subject.CommonName)
}

// adminURI identifies an administrator in a certificate.
func adminURI(clusterID, user string) *url.URL {
	return &url.URL{Scheme: "quorate", Host: clusterID, Path: "/admin/" + user}
}

// PeerAdmin reads cluster and user from a verified certificate.
func PeerAdmin(cert *x509.Certificate) (clusterID, user string, err error) {
	for _, u := range cert.URIs {
		if name, is := strings.CutPrefix(u.Path, "/admin/"); is && u.Scheme == "quorate" && name != "" {
			return u.Host, name, nil
		}
	}
	return "", "", fmt.Errorf("certificate %q does not belong to an administrator", cert.Subject.CommonName)
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func decodeKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("no PEM block with a private key")
	}
	k, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("private key is %T, want ECDSA", k)
	}
	return key, nil
}

func encodeCert(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// EncodeCertificates converts certificates from DER to one PEM text.
func EncodeCertificates(certs ...[]byte) (text []byte) {
	for _, der := range certs {
		text = append(text, encodeCert(der)...)
	}
	return text
}

func decodeCert(text []byte) (*x509.Certificate, error) {
	list, err := decodeCerts(text)
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// decodeCerts reads all certificates of a PEM text, which must have at least one.
func decodeCerts(text []byte) (out []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	if len(out) == 0 {
		return nil, errors.New("no PEM block with a certificate")
	}
	return out, nil
}

func template(commonName string) (*x509.Certificate, error) {
	n, err := serial()
	if err != nil {
		return nil, err
	}
	now := time.Now()
	return &x509.Certificate{
		SerialNumber: n,
		Subject:      pkix.Name{CommonName: commonName},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(validity),
	}, nil
}
