package handler

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"

	pb "quorate/cluster/clusterpb"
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
			&localdb.QuorumError{Have: 1, Needed: 2, Total: 3}, connect.CodeUnavailable,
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
		got := WithErrorCode(c.err)
		if connect.CodeOf(got) != c.code || !strings.Contains(got.Error(), c.text) {
			t.Errorf("%s: %v, want %v with %q", name, got, c.code, c.text)
		}
	}
	var ce *connect.Error
	errors.As(WithErrorCode(&localdb.QuorumError{Have: 1, Needed: 2, Total: 3}), &ce)
	if len(ce.Details()) != 1 {
		t.Errorf("a QuorumError has %d details, want one with the votes", len(ce.Details()))
	}
}
