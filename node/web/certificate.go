package web

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.uber.org/zap"

	"quorate/internal/webcert"
)

// certificate generates the console's certificate for a host, used unless one is configured. All nodes
// generate the same bytes, so a browser that has accepted it for the cluster's address does not ask again
// when the address moves to another node.
func certificate(secret []byte, host string) (*tls.Certificate, error) {
	seed := derived(secret, "quorate console certificate")
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed)
	for err != nil { // one of 2^32 seeds is not a key of the curve
		seed = derived(seed, "another")
		key, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), seed)
	}
	serial := sha256.Sum256([]byte(host))
	t := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial[:16]), Subject: pkix.Name{CommonName: "Quorate console", SerialNumber: host},
		// The validity is fixed, because all nodes must generate the same certificate. It changes only with
		// the secret.
		NotBefore: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2049, 12, 31, 0, 0, 0, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	if ip := net.ParseIP(host); ip != nil {
		t.IPAddresses = []net.IP{ip}
	} else {
		t.DNSNames = []string{host}
	}
	// Without a source of randomness, the signature is the one of RFC 6979 (see crypto/ecdsa).
	der, err := x509.CreateCertificate(nil, t, t, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
}

// certificateSecret returns the secret from which the certificates are made. Until the database has a key for them it is the secret of
// the sessions, as on nodes of older versions.
func (c *Console) certificateSecret() []byte {
	if c.SignIn != nil {
		if seed := c.SignIn.ConsoleKey(); seed != nil {
			return seed
		}
	}
	if secret := c.Cluster.ConsoleSecret(); secret != nil {
		return secret
	}
	return c.alone
}

// installedCertificate is the parsed form of the certificate in the database.
type installedCertificate struct {
	pair   webcert.Pair
	loaded tls.Certificate
}

// certificateFor returns the configured certificate, which is reread so that a renewal applies immediately. Without one, it returns the
// installed certificate if that names a host, and else the cluster's own. So one that is for the wrong names, or has expired, leaves a way
// in by a node's address.
func (c *Console) certificateFor(host string) (*tls.Certificate, error) {
	if o := c.configured.Load(); o != nil && o.Certificate != "" {
		cert, err := webcert.LoadFiles(o.Certificate, o.Key)
		if err != nil {
			c.Log.Error("the console has no certificate", zap.Error(err))
			return nil, err
		}
		return &cert, nil
	}
	if c.SignIn != nil {
		if pair := c.SignIn.InstalledCertificate(); pair.Chain != "" {
			known := c.installed.Load()
			if known == nil || known.pair != pair {
				loaded, err := pair.TLS()
				if err != nil {
					return nil, err
				}
				known = &installedCertificate{pair, loaded}
				c.installed.Store(known)
			}
			if known.loaded.Leaf.VerifyHostname(host) == nil {
				return &known.loaded, nil
			}
		}
	}
	return certificate(c.certificateSecret(), host)
}

// Fingerprint is the SHA-256 of the certificate that the console shows at a host, as browsers show it.
func (c *Console) Fingerprint(host string) (string, error) {
	if c.SignIn != nil { // otherwise that of a new cluster would change a moment later
		c.SignIn.EnsureConsoleKey(context.Background())
	}
	cert, err := c.certificateFor(host)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(cert.Certificate[0])
	return strings.ReplaceAll(fmt.Sprintf("% X", sum[:]), " ", ":"), nil
}

// serveCertificate serves the certificate for the name that the client has used, so that a script can trust it.
func (c *Console) serveCertificate(w http.ResponseWriter, r *http.Request) {
	cert, err := c.certificateFor((&url.URL{Host: r.Host}).Hostname())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	w.Header().Set("Content-Disposition", `attachment; filename="quorate.pem"`)
	_ = pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}) // it fails only if the client has gone
}
