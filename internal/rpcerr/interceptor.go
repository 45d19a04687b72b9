package rpcerr

import (
	"context"

	"connectrpc.com/connect"
)

// Codes is an interceptor that sends the code of each error of a handler (WithCode). It must be the outermost one, since others
// reword errors.
type Codes struct{}

// WrapUnary implements connect.Interceptor.
func (Codes) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		res, err := next(ctx, r)
		return res, WithCode(err)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (Codes) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (Codes) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error { return WithCode(next(ctx, conn)) }
}
