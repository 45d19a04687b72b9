package metrics

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/migration"
	migrator "quorate/migration/agent"
	"quorate/node/member"
	"quorate/node/options"
	"quorate/test/kit/wait"
)

// apart is a fake node that is not participating in its cluster.
type apart struct{}

func (apart) Joined() (*member.Member, error) { return nil, errors.New("the log is full") }

// issuer makes certificates in files.
type issuer struct {
	t    *testing.T
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newIssuer(t *testing.T) *issuer {
	i := &issuer{t: t, dir: t.TempDir()}
	i.cert, i.key = i.make("ca", &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return i
}

func (i *issuer) file(name string) string { return filepath.Join(i.dir, name) }

func (i *issuer) make(name string, c *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	i.t.Helper()
	c.SerialNumber = big.NewInt(time.Now().UnixNano())
	c.Subject = pkix.Name{CommonName: name}
	c.NotAfter = time.Now().Add(time.Hour)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		i.t.Fatal(err)
	}
	by, with := i.cert, i.key
	if by == nil {
		by, with = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, by, key.Public(), with)
	if err != nil {
		i.t.Fatal(err)
	}
	made, err := x509.ParseCertificate(der)
	secret, err2 := x509.MarshalPKCS8PrivateKey(key)
	if err = errors.Join(err, err2,
		os.WriteFile(i.file(name+".crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600),
		os.WriteFile(i.file(name+".key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600)); err != nil {
		i.t.Fatal(err)
	}
	return made, key
}

// get asks a server whose certificate the issuer has made.
func (i *issuer) get(url, token string, certs []tls.Certificate) (status int, err error) {
	i.t.Helper()
	trusted := x509.NewCertPool()
	trusted.AddCert(i.cert)
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted, Certificates: certs}, DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(i.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	req.Header.Set("Authorization", token)
	res, err := c.Do(req)
	if err != nil {
		return 0, err
	}
	res.Body.Close()
	return res.StatusCode, nil
}

// TestWhoMayReadMetrics checks that with TLS, /metrics accepts a certificate or the token, and that /health
// needs neither.
func TestWhoMayReadMetrics(t *testing.T) {
	ours, theirs := newIssuer(t), newIssuer(t)
	ours.make("server", &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	ours.make("prometheus", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	theirs.make("stranger", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	for _, name := range []string{"server.crt", "server.key", "ca.crt"} { // as Notepad saves them
		text, err := os.ReadFile(ours.file(name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(ours.file("bom-"+name), append([]byte("\ufeff"), text...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(ours.file("token"), []byte("\ufefft0ken\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	// The address is in use at first, which must not block Serve.
	stop := New(apart{}).Serve(options.Metrics{
		Listen: addr, Certificate: ours.file("bom-server.crt"), Key: ours.file("bom-server.key"), ClientCA: ours.file("bom-ca.crt"),
		TokenFile: ours.file("token"),
	}, zap.NewNop())
	defer stop()
	l.Close()
	get := func(path, token string, certs ...tls.Certificate) (int, error) {
		return ours.get("https://"+addr+path, token, certs)
	}
	wait.For(t, "the server listens", func() bool { _, err := get("/health", ""); return err == nil })
	pair := func(i *issuer, name string) tls.Certificate {
		c, err := tls.LoadX509KeyPair(i.file(name+".crt"), i.file(name+".key"))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, c := range []struct {
		path, token string
		certs       []tls.Certificate
		want        int
	}{
		{"/health", "", nil, http.StatusServiceUnavailable},
		{"/metrics", "", nil, http.StatusUnauthorized},
		{"/metrics", "Bearer ", nil, http.StatusUnauthorized},
		{"/metrics", "Bearer t0ke", nil, http.StatusUnauthorized},
		{"/metrics", "bearer t0ken", nil, http.StatusOK},
		{"/metrics", "", []tls.Certificate{pair(ours, "prometheus")}, http.StatusOK},
		{"/other", "", nil, http.StatusNotFound},
	} {
		if got, err := get(c.path, c.token, c.certs...); got != c.want {
			t.Errorf("%s with %q and %d certificates: %d, %v; want %d", c.path, c.token, len(c.certs), got, err, c.want)
		}
	}
	// A certificate from another CA is either not presented or refused.
	if got, _ := get("/metrics", "", pair(theirs, "stranger")); got == http.StatusOK {
		t.Error("a certificate from another CA was accepted")
	}
	if err := os.Remove(ours.file("token")); err != nil {
		t.Fatal(err)
	}
	if got, _ := get("/metrics", "Bearer "); got != http.StatusUnauthorized {
		t.Errorf("status for an empty token without a token file = %d, want 401", got)
	}
}

func TestMovesAreCounted(t *testing.T) {
	m := New(apart{})
	m.Moved(migrator.Result{Outcome: migration.Moved, Total: 3 * time.Second, Pause: 30 * time.Millisecond})
	m.Moved(migrator.Result{Outcome: migration.Stayed})
	why := catalog.CancelledByAdministrator.With()
	m.Moved(migrator.Result{Outcome: migration.Stayed, Reason: why.String(), CodedReason: why})
	m.Moved(migrator.Result{})
	all, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, f := range all {
		if strings.HasPrefix(f.GetName(), prefix+"move") {
			text.WriteString(f.String())
		}
	}
	for _, want := range []string{
		`value:"completed"} counter:{value:1`, `value:"failed"} counter:{value:1`, "sample_count:1 sample_sum:3 ",
		"sample_count:1 sample_sum:0.03 ", `value:"cancelled"} counter:{value:1`,
	} {
		if !strings.Contains(strings.ReplaceAll(text.String(), "  ", " "), want) {
			t.Errorf("%s is not in %s", want, text.String())
		}
	}
}

func TestFailoverLastsUntilAllIsOnline(t *testing.T) {
	r := &pb.FailoverRecord{
		SilentMs: 1500, Found: &pb.Stamp{AtMs: 10_000}, Groups: []*pb.FailoverGroup{{Epoch: 2, Online: &pb.Stamp{AtMs: 12_000}}, {Epoch: 2}, {}},
	}
	if got := failoverDuration(r); got != 0 {
		t.Errorf("failoverDuration with a group not yet online = %v, want 0", got)
	}
	r.Groups[1].Online = &pb.Stamp{AtMs: 11_000}
	if got := failoverDuration(r); got != 3500*time.Millisecond {
		t.Errorf("failoverDuration = %v, want 3.5s", got)
	}
}
