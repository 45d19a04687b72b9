package peer

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/trust"
)

// client sends requests to a handler with a given source address.
type client struct {
	handler http.Handler
	from    string
}

// RoundTrip implements http.RoundTripper.
func (c client) RoundTrip(r *http.Request) (*http.Response, error) {
	r.RemoteAddr = c.from
	w := httptest.NewRecorder()
	c.handler.ServeHTTP(w, r)
	return w.Result(), nil
}

// prove enrols with a secret from the given source address.
func prove(t *testing.T, h http.Handler, from string, line trust.Line, secret []byte) error {
	t.Helper()
	e := apipbconnect.NewEnrolmentServiceClient(&http.Client{Transport: client{h, from}}, "http://s1")
	nonce, err := trust.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	ch, err := e.Challenge(t.Context(), connect.NewRequest(&apipb.ChallengeRequest{CreatorNonce: nonce}))
	if err != nil {
		return err
	}
	_, err = e.Open(t.Context(), connect.NewRequest(&apipb.OpenRequest{
		NodeNonce: ch.Msg.NodeNonce, CreatorNonce: nonce, Proof: trust.Proof(secret, trust.Creator, line.Fingerprint, nonce, ch.Msg.NodeNonce),
	}))
	return err
}

// TestWrongProofsKeepLineValid checks that a client that guesses is delayed, and that other clients are
// unaffected.
func TestWrongProofsKeepLineValid(t *testing.T) {
	self, err := trust.OpenSelf(t.TempDir(), "s1")
	if err != nil {
		t.Fatal(err)
	}
	enrolment, err := NewEnrolment(self, func() []byte { return nil })
	if err != nil {
		t.Fatal(err)
	}
	text, err := enrolment.Line("s1", "192.168.100.11:7400")
	if err != nil {
		t.Fatal(err)
	}
	line, err := trust.ParseLine(text)
	if err != nil {
		t.Fatal(err)
	}
	wrong, err := trust.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	h := http.NewServeMux()
	h.Handle(apipbconnect.NewEnrolmentServiceHandler(LimitEnrolment(enrolment)))
	const stranger, creator = "192.168.100.66:1000", "192.168.100.12:1000"
	for i := range wrongProofsAtOnce {
		if err := prove(t, h, stranger, line, wrong); connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Fatalf("wrong proof %d = %v, want PermissionDenied", i+1, err)
		}
	}
	if err := prove(t, h, stranger, line, wrong); connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("wrong proof above the limit = %v, want ResourceExhausted", err)
	}
	if err := prove(t, h, creator, line, line.Secret); err != nil {
		t.Errorf("the line is not good any more: %v", err)
	}
}
