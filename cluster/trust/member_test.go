package trust

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// sign issues a new node certificate from a CA.
func sign(t *testing.T, a *Authority, id *Identity) []byte {
	t.Helper()
	csr, err := id.Request()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.SignNode(csr, id.ClusterID, id.NodeName, id.NodeID)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

// TestCAIsReplacedOnline moves two nodes to a new CA one step at a time, and checks that TLS
// configurations created earlier keep working throughout.
func TestCAIsReplacedOnline(t *testing.T) {
	old, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	next, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	nodes := []*Identity{joined(t, old, "c1", "s1", 1), joined(t, old, "c1", "s2", 2)}
	removed := joined(t, old, "c1", "s3", 3)
	server, client := nodes[0].ServerTLS("p"), nodes[1].ClientTLS(1, "p")
	talk := func(when string) {
		t.Helper()
		if se, ce := handshake(server, client); se != nil || ce != nil {
			t.Fatalf("%s: handshake failed: server %v, client %v", when, se, ce)
		}
	}
	talk("before")
	steps := map[string]func(*Identity) error{
		"1 trusts both": func(id *Identity) error { return id.SetAuthorities([][]byte{old.Certificate(), next.Certificate()}) },
		"2 has another": func(id *Identity) error { return id.SetNext(sign(t, next, id)) },
		"3 shows it":    func(id *Identity) error { return id.ShowNext() },
		"4 old is gone": func(id *Identity) error { return id.SetAuthorities([][]byte{next.Certificate()}) },
	}
	for _, name := range []string{"1 trusts both", "2 has another", "3 shows it", "4 old is gone"} {
		for _, id := range nodes {
			if err := steps[name](id); err != nil {
				t.Fatalf("step %q failed: %v", name, err)
			}
			talk(name)
		}
	}
	if se, ce := handshake(server, removed.ClientTLS(1, "p")); se == nil && ce == nil {
		t.Error("a certificate from the old CA is accepted after the CA was replaced")
	}
	if SignedBy(nodes[0].Shown(), [][]byte{old.Certificate(), next.Certificate()}) != 1 {
		t.Error("the node does not present a certificate from the new CA")
	}
}

func TestWhatWouldLockTheNodeOutIsNotStored(t *testing.T) {
	a, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	other, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	id, s2 := joined(t, a, "c1", "s1", 1), joined(t, a, "c1", "s2", 2)
	stored, err := os.Open(filepath.Join(id.dir, caCertFile)) // it stays open, so that no other file gets its inode
	if err != nil {
		t.Fatal(err)
	}
	defer stored.Close()
	before, err := stored.Stat()
	if err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{
		"authorities without its own": id.SetAuthorities([][]byte{other.Certificate()}),
		"a key of no authority":       id.SetSigner(other),
		"a certificate of nobody's":   id.SetNext(sign(t, other, id)),
		"another node's certificate":  id.SetNext(sign(t, a, s2)),
		"a short key for gossip":      id.SetGossip([]byte("short")),
	} {
		if err == nil {
			t.Errorf("storing %s succeeded, want an error", name)
		}
	}
	if after, err := os.Stat(filepath.Join(id.dir, caCertFile)); err != nil || !os.SameFile(before, after) {
		t.Errorf("the CA file was replaced or is missing (error %v) after the refused changes, want it untouched", err)
	}
	again, err := Load(id.dir)
	if err != nil || again.NodeID != 1 {
		t.Fatalf("Load after the refused changes failed or returned another node (error %v), want node 1", err)
	}
	if se, ce := handshake(id.ServerTLS("p"), s2.ClientTLS(1, "p")); se != nil || ce != nil {
		t.Fatalf("handshake failed: server %v, client %v", se, ce)
	}
}

// TestNodeWithoutTheAuthoritysKey checks that a node can join and connect with only its certificate.
func TestNodeWithoutTheAuthoritysKey(t *testing.T) {
	a, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	self, err := OpenSelf(filepath.Join(t.TempDir(), "identity"), "s2")
	if err != nil {
		t.Fatal(err)
	}
	csr, err := self.Request()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.SignNode(csr, "c1", "s2", 2)
	if err != nil {
		t.Fatal(err)
	}
	id, err := self.Join(Bundle{NodeCert: cert, CACert: EncodeCertificates(a.Certificate()), GossipKey: make([]byte, SecretSize)})
	if err != nil || id.Signer() != nil {
		t.Fatalf("Join without the CA key = %v with a signer = %v, want nil and false", err, id.Signer() != nil)
	}
	if _, err := os.Stat(filepath.Join(self.dir, caKeyFile)); err == nil {
		t.Error("a CA key file exists after a join without the key")
	}
	if se, ce := handshake(joined(t, a, "c1", "s1", 1).ServerTLS("p"), id.ClientTLS(1, "p")); se != nil || ce != nil {
		t.Fatalf("handshake failed: server %v, client %v", se, ce)
	}
	if err := id.SetSigner(a); err != nil || id.Signer() == nil {
		t.Fatalf("SetSigner with the CA = %v, want nil and a signer afterwards", err)
	}
	if err := id.SetSigner(nil); err != nil || id.Signer() != nil {
		t.Fatalf("SetSigner(nil) = %v, want nil and no signer afterwards", err)
	}
}

// TestRemovedNodeIsRefused checks that a removed node with a valid certificate is refused on each new
// connection, as client and as server. The API checks each request instead.
func TestRemovedNodeIsRefused(t *testing.T) {
	a, err := NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	s1, s2 := joined(t, a, "c1", "s1", 1), joined(t, a, "c1", "s2", 2)
	server := s1.APIServerTLS([]string{"api"}, "p")
	all := func() (node, back, api error) {
		se, ce := handshake(server, s2.ClientTLS(1, "p"))
		_, back = handshake(s2.ServerTLS("p"), s1.ClientTLS(2, "p"))
		ae, ue := handshake(server, s2.ClientTLS(1, "api"))
		return errors.Join(se, ce), back, errors.Join(ae, ue)
	}
	if node, back, api := all(); node != nil || back != nil || api != nil {
		t.Fatalf("handshakes before removal = %v, %v, %v, want no errors", node, back, api)
	}
	s1.Admit(func(*x509.Certificate) error { return errors.New("it was removed") })
	node, back, api := all()
	for who, err := range map[string]error{"as a client": node, "as a server": back} {
		if err == nil || !strings.Contains(err.Error(), "it was removed") {
			t.Errorf("handshake of a removed node %s = %v, want a refusal", who, err)
		}
	}
	if api != nil {
		t.Errorf("API handshake of a removed node = %v, want success", api)
	}
}
