package api

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/noded/keeperpb/keeperpbconnect"

	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
	"quorate/node/localdb"
)

func TestErrorsHaveDistinctCodes(t *testing.T) {
	refused := func(c pb.Code) error { return &localdb.RefusedError{Result: &pb.Result{Code: c, Message: "no"}} }
	for name, c := range map[string]struct {
		err  error
		code connect.Code
		text string
	}{
		"not there":         {refused(pb.Code_CODE_NOT_FOUND), connect.CodeNotFound, "no"},
		"not in this state": {fmt.Errorf("start: %w", refused(pb.Code_CODE_REFUSED)), connect.CodeFailedPrecondition, "start: no"},
		"no quorum": {
			&localdb.QuorumError{Votes: localdb.Votes{Have: 1, Needed: 2, Total: 3}}, connect.CodeUnavailable,
			"1 of 3 votes are present, 2 are needed",
		},
		"late": {context.DeadlineExceeded, connect.CodeDeadlineExceeded, ""},
		"another's, wrapped": {
			fmt.Errorf("node s2: %w", connect.NewError(connect.CodePermissionDenied, errors.New("secret"))), connect.CodePermissionDenied,
			"node s2: secret",
		},
		"anything":       {errors.New("x"), connect.CodeUnknown, "x"},
		"late in a step": {fmt.Errorf("read x: %w", context.DeadlineExceeded), connect.CodeDeadlineExceeded, "read x: timed out"},
	} {
		got := withErrorCode(c.err)
		if connect.CodeOf(got) != c.code || !strings.Contains(got.Error(), c.text) {
			t.Errorf("%s: %v, want %v with %q", name, got, c.code, c.text)
		}
	}
	var ce *connect.Error
	errors.As(withErrorCode(&localdb.QuorumError{Votes: localdb.Votes{Have: 1, Needed: 2, Total: 3}}), &ce)
	if len(ce.Details()) != 1 {
		t.Errorf("a QuorumError has %d details, want one with the votes", len(ce.Details()))
	}
}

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
