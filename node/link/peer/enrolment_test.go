package peer

import (
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/trust"
)

// open plays the creator's side against an enrolment.
func open(t *testing.T, e *Enrolment, fingerprint string, secret []byte) error {
	t.Helper()
	nonce, _ := trust.NewSecret()
	ch, err := e.Challenge(t.Context(), connect.NewRequest(&apipb.ChallengeRequest{CreatorNonce: nonce}))
	if err != nil {
		return err
	}
	res, err := e.Open(t.Context(), connect.NewRequest(&apipb.OpenRequest{
		NodeNonce: ch.Msg.NodeNonce, CreatorNonce: nonce, Proof: trust.Proof(secret, trust.Creator, fingerprint, nonce, ch.Msg.NodeNonce),
	}))
	if err != nil {
		return err
	}
	if err := e.authorised("another token"); err == nil {
		t.Error("a wrong token was accepted")
	}
	return e.authorised(res.Msg.Token)
}

func TestEnrolmentRequiresSecret(t *testing.T) {
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	key, _ := trust.NewSecret()
	e, err := NewEnrolment(self, func() []byte { return key })
	if err != nil {
		t.Fatal(err)
	}
	text, err := e.Line("s1", "192.168.100.11:7400")
	if err != nil {
		t.Fatal(err)
	}
	line, err := trust.ParseLine(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := open(t, e, line.Fingerprint, line.Secret); err != nil {
		t.Errorf("by the line: %v", err)
	}
	if err := open(t, e, line.Fingerprint, key); err != nil {
		t.Errorf("by the shared key: %v", err)
	}
	wrong, _ := trust.NewSecret()
	if err := open(t, e, line.Fingerprint, wrong); err == nil {
		t.Fatal("a wrong secret was accepted")
	}
	if err := open(t, e, line.Fingerprint, line.Secret); err != nil {
		t.Errorf("the line is void after a wrong secret: %v", err)
	}
	if err := open(t, e, strings.Repeat("0", 64), key); err == nil {
		t.Error("a proof for another connection was accepted, which allows a man in the middle")
	}
	e.Close("it is in a cluster already")
	if err := open(t, e, line.Fingerprint, key); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("Open on a joined node = %v, want an error containing \"already\"", err)
	}
}

func TestChallengeIsUsedOnce(t *testing.T) {
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	key, _ := trust.NewSecret()
	e, err := NewEnrolment(self, func() []byte { return key })
	if err != nil {
		t.Fatal(err)
	}
	nonce, _ := trust.NewSecret()
	ch, err := e.Challenge(t.Context(), connect.NewRequest(&apipb.ChallengeRequest{CreatorNonce: nonce}))
	if err != nil {
		t.Fatal(err)
	}
	req := &apipb.OpenRequest{
		NodeNonce: ch.Msg.NodeNonce, CreatorNonce: nonce, Proof: trust.Proof(key, trust.Creator, self.Fingerprint(), nonce, ch.Msg.NodeNonce),
	}
	if _, err := e.Open(t.Context(), connect.NewRequest(req)); err != nil {
		t.Fatal(err)
	}
	if _, err := e.Open(t.Context(), connect.NewRequest(req)); err == nil {
		t.Fatal("a replayed proof was accepted")
	}
}
