package api

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"net/http/httptest"
	"testing"

	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/link/peer"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// TestLargeRequestsAreRefused checks that a few kilobytes of gzip cannot fill clusterd's memory through any
// of its services.
func TestLargeRequestsAreRefused(t *testing.T) {
	enrolment, err := peer.NewEnrolment(self(t), func() []byte { return nil })
	if err != nil {
		t.Fatal(err)
	}
	services := New(Config{Enrolment: enrolment, Leases: keeperpbconnect.UnimplementedLeaseServiceHandler{}}).Services()
	var body bytes.Buffer
	z := gzip.NewWriter(&body)
	if _, err := z.Write(make([]byte, 8<<20)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	ask := func(procedure string) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, procedure, bytes.NewReader(body.Bytes()))
		r.Header.Set("Content-Type", "application/proto")
		r.Header.Set("Content-Encoding", "gzip")
		w := httptest.NewRecorder()
		services.ServeHTTP(w, r)
		return w
	}
	for _, procedure := range []string{
		apipbconnect.EnrolmentServiceChallengeProcedure, apipbconnect.ClusterServiceVmShowProcedure, apipbconnect.NodeServiceDescribeProcedure,
		keeperpbconnect.LeaseServiceRenewProcedure,
	} {
		if w := ask(procedure); w.Code != http.StatusTooManyRequests { // the HTTP status of "resource exhausted"
			t.Errorf("oversized request to %s = status %d, %s, want 429", procedure, w.Code, w.Body)
		}
	}
	// A load-balancing recording may be this large, so this one is refused for its contents.
	if w := ask(apipbconnect.ClusterServiceBalanceTestProcedure); w.Code != http.StatusBadRequest {
		t.Errorf("large invalid recording = status %d, %s, want 400", w.Code, w.Body)
	}
}
