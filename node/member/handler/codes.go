package handler

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/localdb"
)

// WithErrorCode gives the cluster's errors the RPC codes by which clients distinguish them.
func WithErrorCode(err error) error {
	var ce *connect.Error
	if err == nil {
		return nil
	} else if errors.As(err, &ce) {
		if _, whole := err.(*connect.Error); whole { //nolint:errorlint // is it wrapped?
			return err
		}
		// Keep the context that was wrapped around the connect error.
		out := connect.NewError(ce.Code(), rpcerr.TextOf(err).Err())
		for _, d := range ce.Details() {
			out.AddDetail(d)
		}
		return out
	}
	if q, ok := errors.AsType[*localdb.QuorumError](err); ok {
		ce = connect.NewError(connect.CodeUnavailable, err)
		if d, derr := connect.NewErrorDetail(&apipb.QuorumLost{
			Have: int32(q.Have), Needed: int32(q.Needed), Total: int32(q.Total),
		}); derr == nil {
			ce.AddDetail(d)
		}
		return ce
	}
	if r, ok := errors.AsType[*localdb.RefusedError](err); ok {
		return connect.NewError(refusalCodes[r.Code], err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		if step, wrapped := strings.CutSuffix(err.Error(), ": "+context.DeadlineExceeded.Error()); wrapped {
			err = catalog.TimedOut.Err(step)
		}
		return connect.NewError(connect.CodeDeadlineExceeded, err)
	}
	return connect.NewError(connect.CodeUnknown, err)
}

var refusalCodes = map[pb.Code]connect.Code{
	pb.Code_CODE_NOT_FOUND: connect.CodeNotFound, pb.Code_CODE_REFUSED: connect.CodeFailedPrecondition,
	pb.Code_CODE_STALE: connect.CodeFailedPrecondition, pb.Code_CODE_INVALID: connect.CodeInvalidArgument,
}
