package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/bounded"
	"quorate/internal/catalog"
)

// The streams that a user may have open on one node. Each holds memory and descriptors for as long as the user likes.
var (
	screenLimit = bounded.Allowance{Kind: "screens and serial consoles", PerUser: 32}
	uploadLimit = bounded.Allowance{Kind: "uploads", PerUser: 8}
	streamLimit = bounded.Allowance{Kind: "commands that follow or transfer data", PerUser: 64}
)

func limitOf(procedure string) bounded.Allowance {
	switch procedure {
	case apipbconnect.ClusterServiceVmConsoleProcedure, apipbconnect.ClusterServiceVmVncProcedure,
		apipbconnect.RehearsalServiceRehearsalVncProcedure:
		return screenLimit
	case apipbconnect.ClusterServiceMediaAddProcedure:
		return uploadLimit
	}
	return streamLimit
}

// streamLimits is an interceptor that limits the streams of each user, also those that other nodes forward. Root on a
// node has no limit.
type streamLimits struct{ h *API }

// WrapUnary implements connect.Interceptor.
func (streamLimits) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc { return next }

// WrapStreamingClient implements connect.Interceptor.
func (streamLimits) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (l streamLimits) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		user := access.CallerOf(ctx).AskedBy("")
		if user == "" || l.h.member.AskedByRoot(ctx) {
			return next(ctx, conn)
		}
		limit := limitOf(conn.Spec().Procedure)
		release, ok := l.h.streams.Take(limit, user)
		if !ok {
			return connect.NewError(connect.CodeResourceExhausted,
				catalog.TooManyStreamsOfUser.Err(limit.PerUser, limit.Kind))
		}
		defer release()
		return next(ctx, conn)
	}
}
