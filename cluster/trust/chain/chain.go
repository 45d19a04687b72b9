// Package chain verifies that a certificate is from one of the cluster's CAs, whatever the date.
//
// Servers are installed with wrong dates, and their batteries die. So trust between nodes rests on keys: a CA is trusted until it is
// retired, and a node until it is removed.
//
// Caveat: a caller whose certificates must expire, as those of users do, checks NotAfter itself.
package chain

import (
	"crypto/x509"
	"time"
)

// Pool returns the roots for Verify. They are valid at any date, also if they are given to crypto/tls.
func Pool(authorities ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, a := range authorities {
		pool.AddCert(undated(a))
	}
	return pool
}

// Verify checks that one of the roots, which are from Pool, has signed leaf for a usage.
func Verify(leaf *x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	_, err := undated(leaf).Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err
}

// undated returns a copy that is valid at any date. Its signature still holds: crypto/x509 checks that on RawTBSCertificate, and the
// dates on the parsed fields (Certificate.isValid in verify.go).
func undated(c *x509.Certificate) *x509.Certificate {
	always := *c
	always.NotBefore = time.Time{}
	// This date means "no well-defined expiration" (RFC 5280, section 4.1.2.5).
	always.NotAfter = time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)
	return &always
}
