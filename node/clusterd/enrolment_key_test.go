package clusterd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
	"quorate/test/kit/wait"
)

// withKey returns a directory for a clusterd that contains a shared enrolment key.
func withKey(t *testing.T) (dir string, key []byte) {
	t.Helper()
	dir = t.TempDir()
	key, err := trust.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "enroll.key"), []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir, key
}

// enrol opens the enrolment of a node with the given secret, as a creator would.
func enrol(t *testing.T, n *Node, secret []byte) (token string, err error) {
	t.Helper()
	nonce, err := trust.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	ch, err := n.enroll.Challenge(t.Context(), connect.NewRequest(&apipb.ChallengeRequest{CreatorNonce: nonce}))
	if err != nil {
		return "", err
	}
	res, err := n.enroll.Open(t.Context(), connect.NewRequest(&apipb.OpenRequest{
		NodeNonce: ch.Msg.NodeNonce, CreatorNonce: nonce,
		Proof: trust.Proof(secret, trust.Creator, n.self.Fingerprint(), nonce, ch.Msg.NodeNonce),
	}))
	if err != nil {
		return "", err
	}
	return res.Msg.Token, nil
}

// TestSharedKeyCannotEnrolFormerNode checks that a removed server can be enrolled only with its enrolment
// line, even after a restart. The key file stays, because nodes use it to add others.
func TestSharedKeyCannotEnrolFormerNode(t *testing.T) {
	dir, key := withKey(t)
	n := startUnjoinedNode(t, dir)
	refused := func(when string) {
		t.Helper()
		if _, err := enrol(t, n, key); err == nil {
			t.Errorf("%s: enrolment with the shared key succeeded, want a refusal", when)
		}
	}
	if _, err := enrol(t, n, key); err != nil {
		t.Errorf("before it joins: %v", err)
	}
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	refused("as a node")
	wait.For(t, "the key is marked as spent", func() bool { _, err := os.Stat(n.opt.EnrollKeySpentPath()); return err == nil })
	if err := n.enroll.Reopen(); err != nil { // as when it is removed from its cluster
		t.Fatal(err)
	}
	refused("after it was a node")
	text, err := n.enroll.Line("s1", n.opt.Listen)
	if err != nil {
		t.Fatal(err)
	}
	line, err := trust.ParseLine(text)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := enrol(t, n, line.Secret); err != nil {
		t.Errorf("by its line: %v", err)
	}
	n.Stop()
	if err := n.self.Leave(); err != nil {
		t.Fatal(err)
	}
	n = startUnjoinedNode(t, dir)
	refused("after a restart")
}

// TestSharedKeyWorksWithoutRestart checks that a new key takes effect without a restart of clusterd.
func TestSharedKeyWorksWithoutRestart(t *testing.T) {
	dir := t.TempDir()
	n := startUnjoinedNode(t, dir)
	from, key := withKey(t)
	if _, err := enrol(t, n, key); err == nil {
		t.Error("enrolment with a shared key succeeded on a server that has no key")
	}
	if err := os.Rename(filepath.Join(from, "enroll.key"), filepath.Join(dir, "enroll.key")); err != nil {
		t.Fatal(err)
	}
	if _, err := enrol(t, n, key); err != nil {
		t.Error(err)
	}
}

// TestSharedKeyWorksAfterFailedJoin checks that a failed join can be retried with the same
// key.
func TestSharedKeyWorksAfterFailedJoin(t *testing.T) {
	dir, key := withKey(t)
	n := startUnjoinedNode(t, dir)
	authority, err := trust.NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	b, err := n.issueOwnBundle(authority, "c1", 2)
	if err != nil {
		t.Fatal(err)
	}
	b.GossipKey = make([]byte, trust.SecretSize)
	if err := n.enterCluster(t.Context(), b, "c1", 2, nil); err != nil {
		t.Fatal(err)
	}
	n.detach(n.current(), nil) // before the node has contacted the others
	if err := n.enroll.Reopen(); err != nil {
		t.Fatal(err)
	}
	if _, err := enrol(t, n, key); err != nil {
		t.Error(err)
	}
}
