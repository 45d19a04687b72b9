package clusterd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
)

// writeDatedAccessFile writes the access file of an operator whose certificate has the given validity period.
func writeDatedAccessFile(t *testing.T, n *Node, name string, from, until time.Time) (file client.Config, dir string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m := n.current()
	caText, caKeyText, err := m.id.Signer().PEM()
	check(err)
	caBlock, _ := pem.Decode(caText)
	ca, err := x509.ParseCertificate(caBlock.Bytes)
	check(err)
	keyBlock, _ := pem.Decode(caKeyText)
	caKey, err := x509.ParsePKCS8PrivateKey(keyBlock.Bytes)
	check(err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: from, NotAfter: until, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs: []*url.URL{{Scheme: "quorate", Host: m.id.ClusterID, Path: "/admin/" + name}},
	}, ca, &key.PublicKey, caKey)
	check(err)
	hash := sha256.Sum256(der)
	_, err = m.Propose(t.Context(), &pb.Command{Kind: &pb.Command_AdministratorAdd{AdministratorAdd: &pb.AdministratorAdd{
		Administrator: &pb.Administrator{
			User: name, Certificate: hash[:], Authority: 1, UntilMs: until.UnixMilli(), Role: pb.UserRole_USER_ROLE_OPERATOR,
		},
	}}})
	check(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	text, err := client.Config{
		Cluster: "c", Nodes: []string{n.opt.Listen}, CA: string(caText), Certificate: string(trust.EncodeCertificates(der)),
		Key: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})),
	}.Encode()
	check(err)
	dir = t.TempDir()
	check(os.WriteFile(filepath.Join(dir, "c.yaml"), text, 0o600))
	file, err = client.FindConfig(dir, "c")
	check(err)
	return file, dir
}

func using(t *testing.T, file client.Config) *client.Client {
	t.Helper()
	c, err := client.Remote(file)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func note(t *testing.T, c *client.Client, text string) error {
	t.Helper()
	_, err := c.Cluster.EventAdd(t.Context(), connect.NewRequest(&apipb.EventAddRequest{Text: text}))
	return err
}

// TestUsersCertificateIsRenewed checks that a certificate is renewed in its file when due, with the same
// role. The old certificate stays valid, and a revocation invalidates both.
func TestUsersCertificateIsRenewed(t *testing.T) {
	n := soleMember(t)
	now := time.Now()
	file, dir := writeDatedAccessFile(t, n, "otto", now.Add(-300*24*time.Hour), now.Add(65*24*time.Hour))
	old := using(t, file)
	if err := file.Renew(t.Context(), old, now.Add(-100*24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	if same, err := client.FindConfig(dir, "c"); err != nil || same.Certificate != file.Certificate {
		t.Errorf("the certificate changed or cannot be read (error %v) after an early Renew, want it unchanged", err)
	}
	if err := file.Renew(t.Context(), old, now); err != nil {
		t.Fatal(err)
	}
	next, err := client.FindConfig(dir, "c")
	if err != nil || !next.Expires().After(now.Add(360*24*time.Hour)) {
		t.Fatalf("expiry of the renewed certificate = %v, %v, want more than 360 days ahead", next.Expires(), err)
	}
	renewed := using(t, next)
	for text, c := range map[string]*client.Client{"by the old one": old, "by the new one": renewed} {
		if err := note(t, c, text); err != nil {
			t.Errorf("adding the note %q = %v, want success", text, err)
		}
	}
	if _, err := renewed.Cluster.NetworkSet(t.Context(), connect.NewRequest(&apipb.NetworkSetRequest{})); connect.CodeOf(
		err) != connect.CodePermissionDenied || !strings.Contains(err.Error(), "only for users with the role admin") {
		t.Errorf("NetworkSet by an operator = %v, want PermissionDenied that names the role admin", err)
	}
	csr, _, err := trust.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := renewed.Cluster.UserRenew(t.Context(),
		connect.NewRequest(&apipb.UserRenewRequest{SigningRequest: csr})); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("UserRenew of a new certificate = %v, want FailedPrecondition", err)
	}
	stream, err := renewed.Cluster.Events(t.Context(), connect.NewRequest(&apipb.EventsRequest{Follow: true}))
	if err != nil || !stream.Receive() {
		t.Fatalf("Events = %v, %v, want a stream with an event", stream, err)
	}
	if _, err := n.api.ConfigRevoke(t.Context(), connect.NewRequest(&apipb.ConfigRevokeRequest{User: "otto"})); err != nil {
		t.Fatal(err)
	}
	for stream.Receive() {
	}
	_ = stream.Close()
	for text, c := range map[string]*client.Client{"by the old one": old, "by the new one": renewed} {
		err := note(t, c, text)
		for connectionWasClosed(err) { // the connection is just being closed
			err = note(t, c, text)
		}
		if connect.CodeOf(err) != connect.CodePermissionDenied ||
			!strings.Contains(err.Error(), "was revoked: get another with `clusterctl user add`") {
			t.Errorf("adding the note %q with a revoked certificate = %v, want PermissionDenied that suggests `clusterctl user add`", text, err)
		}
	}
	err = file.Renew(t.Context(), using(t, file), now)
	for connectionWasClosed(err) { // a new connection may be closed too
		err = file.Renew(t.Context(), using(t, file), now)
	}
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("Renew of a revoked certificate = %v, want PermissionDenied", err)
	}
}

// connectionWasClosed reports whether a call ended without a response. Connect 1.21 gives EPIPE and ECONNRESET the code Canceled
// (wrapIfContextError in its error.go), and a response without its body the code of its HTTP status (validateResponse in
// protocol_connect.go).
func connectionWasClosed(err error) bool {
	lacksBody := connect.CodeOf(err) == connect.CodePermissionDenied && !connect.IsWireError(err)
	return lacksBody || connect.CodeOf(err) == connect.CodeUnavailable || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// TestExpiredCertificateIsRefused checks that an expired certificate is refused with a remedy, also on an
// existing connection.
func TestExpiredCertificateIsRefused(t *testing.T) {
	n := soleMember(t)
	now := time.Now()
	for name, until := range map[string]time.Time{"long ago": now.Add(-24 * time.Hour), "just now": now.Add(-time.Second)} {
		file, _ := writeDatedAccessFile(t, n, "otto", now.Add(-300*24*time.Hour), until)
		c := using(t, file)
		for range 2 {
			if err := note(t, c, "x"); connect.CodeOf(err) != connect.CodePermissionDenied ||
				!strings.Contains(err.Error(), "expired on "+until.UTC().Format(time.DateOnly)+": get another with `clusterctl user add`") {
				t.Errorf("%s: request = %v, want PermissionDenied with the expiry date and the remedy", name, err)
			}
		}
		csr, _, err := trust.NewRequest()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Cluster.UserRenew(t.Context(),
			connect.NewRequest(&apipb.UserRenewRequest{SigningRequest: csr})); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("%s: UserRenew of an expired certificate = %v, want PermissionDenied", name, err)
		}
	}
}

// TestEventsNameRequester checks that events name the requester: a user by name, and root with its node.
func TestEventsNameRequester(t *testing.T) {
	n := soleMember(t)
	for name, c := range map[string]apipbconnect.ClusterServiceClient{
		"Анна":               apipbconnect.NewClusterServiceClient(asUser(t, n, "Анна", "operator"), "https://s1"),
		"root@" + n.opt.Name: apipbconnect.NewClusterServiceClient(asRoot(t, n), "http://s1"),
	} {
		if _, err := c.EventAdd(t.Context(), connect.NewRequest(&apipb.EventAddRequest{Text: name})); err != nil {
			t.Fatal(err)
		}
	}
	found := 0
	n.current().db.View(func(s *pb.State) {
		for _, e := range s.Events {
			switch {
			case e.Kind == "note":
				found++
				if e.Text != e.By {
					t.Errorf("requester of the note = %q, want %q", e.By, e.Text)
				}
			case e.By != "":
				t.Errorf("event %v names a requester, want none", e)
			}
		}
	})
	if found != 2 {
		t.Errorf("note events = %d, want 2", found)
	}
}
