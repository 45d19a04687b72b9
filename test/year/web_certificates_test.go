package year

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"quorate/test/stage"
)

const (
	s1Address   = "192.168.100.11"
	webName     = "cluster.example.com"
	consolePort = "7443"
	metricsPort = "7403"
)

// webCertificateEnd is when the company's own certificates of the console and the metrics expire.
func (y *year) webCertificateEnd() time.Time { return y.noon(time.December, 20) }

// writeWebCertificate puts a certificate and its key into a file in /etc/quorate of s1.
func (y *year) writeWebCertificate(name string, until time.Time) {
	s := y.home
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	s.Check(err)
	template := &x509.Certificate{DNSNames: []string{webName}, NotBefore: wall.now().Add(-time.Hour), NotAfter: until}
	template.Subject.CommonName = webName
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	s.Check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	s.Check(err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	s.Check(os.WriteFile(filepath.Join(s.Lab.NodeDir("s1"), "etc", name), text, 0o600))
}

// configureMetrics takes effect at the next start of clusterd on s1.
func (y *year) configureMetrics() {
	const settings = `metrics: {listen: ":` + metricsPort + `", certificate: /etc/quorate/metrics.pem, key: /etc/quorate/metrics.pem}`
	y.writeWebCertificate("metrics.pem", y.webCertificateEnd())
	y.home.MustSh("s1", "echo '"+settings+"' >>/etc/quorate/clusterd.yaml")
}

func (y *year) installConsoleCertificate(until time.Time) {
	y.writeWebCertificate("console.pem", until)
	y.home.run("console certificate set /etc/quorate/console.pem")
	y.awaitServed(consolePort, until)
}

// renewWebCertificates follows the verdict's warning, which must last until both certificates are replaced.
func (y *year) renewWebCertificates() {
	until := y.webCertificateEnd().AddDate(1, 0, 0)
	await(y.home, "both certificates are problems", "status", func(h health) bool { return len(h.Problems) == 2 })
	y.installConsoleCertificate(until)
	y.awaitBroken("certificates")
	y.writeWebCertificate("metrics.pem", until)
	y.awaitServed(metricsPort, until)
}

func (y *year) awaitServed(port string, until time.Time) {
	y.home.Eventually("port "+port+" has the new certificate", func() error {
		got, err := y.servedCertificate(port, webName)
		if err == nil && !got.NotAfter.Equal(until) {
			err = fmt.Errorf("its certificate ends at %v, want %v", got.NotAfter, until)
		}
		return err
	})
}

// servedCertificate returns the certificate that a port of s1 presents for a name, without verifying it.
func (y *year) servedCertificate(port, name string) (*x509.Certificate, error) {
	ctx, cancel := context.WithTimeout(context.Background(), stage.Settle)
	defer cancel()
	conn, err := y.home.Lab.Dial(ctx, "tcp", s1Address+":"+port)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := tls.Client(conn, &tls.Config{ServerName: name, InsecureSkipVerify: true})
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return client.ConnectionState().PeerCertificates[0], nil
}
