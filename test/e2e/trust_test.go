package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster/trust"
	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// TestEnrolment checks that each enrollment line admits a node once, and that invalid lines are rejected with
// a reason.
func TestEnrolment(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	line := strings.TrimSpace(s.Must("s2", "node", "enroll"))
	parts := strings.Split(line, ",")
	if len(parts) != 5 {
		t.Fatalf("node enroll printed %q, want 5 comma-separated fields", line)
	}
	forged := func(i int, v string) string {
		p := append([]string(nil), parts...)
		p[i] = v
		return strings.Join(p, ",")
	}
	create := func(spec string) (string, int) {
		_, errs, code := s.Ctl("s1", "create", "--name", "c1", "--node", "s1", "--node", spec)
		return errs, code
	}
	if errs, code := create(forged(3, strings.Repeat("ab", 32))); code == 0 || !strings.Contains(errs, "enrolment line names") {
		t.Fatalf("create with a wrong fingerprint: status %d, stderr %q, want a refusal that cites the enrolment line", code, errs)
	}
	if errs, code := create(forged(4, strings.Repeat("A", 43))); code == 0 || !strings.Contains(errs, "secret") {
		t.Fatalf("create with a wrong secret: status %d, stderr %q, want a refusal about the secret", code, errs)
	}
	if errs, code := create("no,line"); code != 2 {
		t.Fatalf("create with a malformed line: status %d, stderr %q, want 2", code, errs)
	}
	s.Must("s1", "create", "--name", "c1", "--node", "s1", "--node", line)
	if _, errs, code := s.Ctl("s1", "node", "add", "--node", line); code == 0 || !strings.Contains(errs, "already") {
		t.Fatalf("node add with a used line: status %d, stderr %q, want a refusal with \"already\"", code, errs)
	}
	if _, errs, code := s.Ctl("s2", "create", "--name", "c2", "--node", "s2"); code != 4 || !strings.Contains(errs, "already") {
		t.Fatalf("create on a cluster member: status %d, stderr %q, want 4 and \"already\"", code, errs)
	}
}

// A node's ports, and their protocols.
const (
	clusterdPort, raft = ":7400", "quorate-raft"
	nodedPort, volumes = ":7401", "quorate-csv"
)

// asAdministrator runs clusterctl on the administrator's workstation, with its own configuration file.
func asAdministrator(s *stage.Stage, file string, args ...string) error {
	text, err := os.ReadFile(file)
	s.Check(err)
	s.Check(os.WriteFile(filepath.Join(s.Lab.AdminConfig(), stage.Cluster+".yaml"), text, 0o600))
	_, errs, code := exec(s, lab.Admin, append([]string{"clusterctl", "--cluster", stage.Cluster, "--timeout", "20s"}, args...)...)
	if code != 0 {
		return errors.New(errs)
	}
	return nil
}

// export creates an administrator's configuration file.
func export(s *stage.Stage, user string) (file string) {
	file = filepath.Join(s.Lab.Dir(), user+".yaml")
	s.Check(os.WriteFile(file, []byte(s.Must("s1", "config", "export", "--user", user)), 0o600))
	return file
}

// denied checks that access is denied for the given reason.
func denied(s *stage.Stage, who string, err error, why string) {
	if err == nil || !strings.Contains(err.Error(), why) {
		s.Fatalf("access by %s = %v, want an error containing %q", who, err, why)
	}
}

// hasKey reports whether a node has the CA's key.
func hasKey(s *stage.Stage, node string) bool {
	_, err := os.Stat(filepath.Join(identityOf(s, node), "ca.key"))
	return err == nil
}

// s1Address is the address of the first node.
const s1Address = "192.168.100.11"

// TestAccessControl checks the access of an unknown client, a removed node, a holder of the stolen CA key, and
// administrators. It also checks that a joining node does not get the CA's key.
func TestAccessControl(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 3)
	s.Create()
	s.Eventually("two nodes have the CA's key", func() error {
		for node, want := range map[string]bool{"s1": true, "s2": true, "s3": false} {
			if hasKey(s, node) != want {
				return fmt.Errorf("%s has the CA's key: %v", node, !want)
			}
		}
		return nil
	})
	strangerGetsIn(s)
	removedNodeGetsIn(s)
	thiefGetsIn(s)
	newNodeGetsIn(s)
	administratorsGetIn(s)
}

// strangerGetsIn checks that an unknown client is rejected wherever a member is accepted.
func strangerGetsIn(s *stage.Stage) {
	for port, proto := range map[string]string{clusterdPort: raft, nodedPort: volumes} {
		denied(s, "a stranger at "+port, letIn(s, lab.Admin, s1Address+port, proto), "certificate")
		s.Check(letIn(s, "s3", s1Address+port, proto, identityOf(s, "s3")))
	}
	denied(s, "a stranger who would enrol a member", letIn(s, lab.Admin, s1Address+nodedPort, "quorate-enroll"), "")
}

// removedNodeGetsIn checks that a removed node's identity is rejected everywhere, and that the gossip key has
// changed.
func removedNodeGetsIn(s *stage.Stage) {
	copied := filepath.Join(s.Lab.Dir(), "removed")
	s.Check(os.CopyFS(copied, os.DirFS(identityOf(s, "s3"))))
	gossip, err := os.ReadFile(filepath.Join(copied, "gossip.key"))
	s.Check(err)
	s.Must("s1", "node", "evict", "s3")
	s.Eventually("a node that was removed is let in nowhere", func() error {
		for _, node := range []string{s1Address, "192.168.100.12"} {
			for port, proto := range map[string]string{clusterdPort: raft, nodedPort: volumes} {
				if letIn(s, "s3", node+port, proto, copied) == nil {
					return fmt.Errorf("the connection is accepted at %s%s", node, port)
				}
			}
		}
		return nil
	})
	s.Eventually("gossip has another key", func() error {
		var keys [][]byte
		for _, node := range []string{"s1", "s2"} {
			key, err := os.ReadFile(filepath.Join(identityOf(s, node), "gossip.key"))
			s.Check(err)
			keys = append(keys, key)
		}
		if bytes.Equal(keys[0], gossip) || !bytes.Equal(keys[0], keys[1]) {
			return errors.New("it has not")
		}
		return nil
	})
}

// thiefGetsIn checks that certificates that were forged with the CA's key are rejected everywhere.
func thiefGetsIn(s *stage.Stage) {
	thief := filepath.Join(s.Lab.Dir(), "thief")
	s.Check(forge(thief, identityOf(s, "s1"), "s2", 2))
	denied(s, "who has signed himself a certificate of s2", letIn(s, lab.Admin, s1Address+clusterdPort, raft, thief), "certificate")
	another := filepath.Join(s.Lab.Dir(), "another")
	s.Check(forge(another, identityOf(s, "s1"), "s99", 99))
	for port, proto := range map[string]string{clusterdPort: raft, nodedPort: volumes} {
		denied(s, "who has signed himself a certificate of a new node, at "+port, letIn(s, lab.Admin, s1Address+port, proto, another),
			"certificate")
	}
}

// newNodeGetsIn checks that a new node joins with its own enrollment line and does not get the CA's key.
func newNodeGetsIn(s *stage.Stage) {
	line := ""
	s.Eventually("s3 knows that it was removed", func() error {
		out, errs, code := s.Ctl("s3", "node", "enroll")
		line = strings.TrimSpace(out)
		if code != 0 {
			return errors.New(errs)
		}
		return nil
	})
	s.Must("s1", "node", "add", "--node", line)
	s.Check(letIn(s, "s3", s1Address+clusterdPort, raft, identityOf(s, "s3")))
	if hasKey(s, "s3") {
		s.Fatalf("a node that joined has the CA's key")
	}
}

// administratorsGetIn checks that administrators have access until they are revoked, and never as root.
func administratorsGetIn(s *stage.Stage) {
	anna, ben := export(s, "anna"), export(s, "ben")
	s.Check(asAdministrator(s, anna, "node", "list"))
	denied(s, "an administrator who adds a node", asAdministrator(s, anna, "node", "add", "--node", "s9"), "root on a node")
	s.Must("s1", "config", "revoke", "anna")
	s.Eventually("anna is refused", func() error {
		if asAdministrator(s, anna, "node", "list") == nil {
			return errors.New("she is not")
		}
		return nil
	})
	s.Check(asAdministrator(s, ben, "node", "list"))
}

// forge creates a member identity with a new key, signed with the CA key from another identity.
func forge(dir, from, name string, node uint64) error {
	key, err := os.ReadFile(filepath.Join(from, "ca.key"))
	if err != nil {
		return err
	}
	cert, err := os.ReadFile(filepath.Join(from, "ca.crt"))
	if err != nil {
		return err
	}
	a, err := trust.ParseAuthority(cert, key)
	if err != nil {
		return err
	}
	of, err := trust.Load(from)
	if err != nil {
		return err
	}
	self, err := trust.OpenSelf(dir, name)
	if err != nil {
		return err
	}
	csr, err := self.Request()
	if err != nil {
		return err
	}
	signed, err := a.SignNode(csr, of.ClusterID, name, node)
	if err != nil {
		return err
	}
	_, err = self.Join(trust.Bundle{NodeCert: signed, CACert: cert, GossipKey: of.Gossip()})
	return err
}

// checkCARotation replaces the CA of an upgraded cluster. An existing administrator has access until then, and old
// certificates are rejected afterwards.
func checkCARotation(s *stage.Stage, before string) {
	s.Check(asAdministrator(s, before, "node", "list"))
	old := filepath.Join(s.Lab.Dir(), "old")
	s.Check(os.CopyFS(old, os.DirFS(identityOf(s, "s1"))))
	s.Must("s1", "trust", "rotate", "--prepare")
	after := export(s, "ben")
	for _, file := range []string{before, after} {
		s.Check(asAdministrator(s, file, "node", "list"))
	}
	s.Check(letIn(s, "s1", "192.168.100.12"+clusterdPort, raft, old))
	s.Must("s2", "trust", "rotate")
	s.Check(asAdministrator(s, after, "node", "list"))
	denied(s, "an administrator with the old certificate", asAdministrator(s, before, "node", "list"), "certificate")
	for port, proto := range map[string]string{clusterdPort: raft, nodedPort: volumes} {
		denied(s, "an old certificate at "+port, letIn(s, "s1", "192.168.100.12"+port, proto, old), "certificate")
	}
	var shown struct{ Everywhere bool }
	s.Check(json.Unmarshal([]byte(s.Must("s1", "trust", "show", "-o", "json")), &shown))
	if shown.Everywhere {
		s.Fatalf("the old CA is still trusted")
	}
	s.Tell("the CA was replaced")
}
