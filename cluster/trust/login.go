package trust

import (
	"crypto/tls"
	"slices"
)

// issuer returns the certificate (DER) of the CA that has signed this node's, or nil.
func (id *Identity) issuer(own tls.Certificate) []byte {
	authorities := id.Authorities()
	if at := SignedBy(own.Certificate[0], authorities); at >= 0 {
		return authorities[at]
	}
	return nil
}

// IssuerFingerprint returns the fingerprint of the CA that has signed this node's certificate.
func (id *Identity) IssuerFingerprint() string { return Fingerprint(id.issuer(id.current.Load().cert)) }

// LoginTLS is for clients that have no certificate yet. The node also presents the certificate of its CA, whose
// fingerprint the user compares.
func (id *Identity) LoginTLS(alpn string) *tls.Config {
	own := id.current.Load().cert
	own.Certificate = slices.Concat(own.Certificate[:1], [][]byte{id.issuer(own)})
	return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, NextProtos: []string{alpn}}
}
