package limit

import (
	"context"
	"sync/atomic"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
)

// Interceptor refuses each request, and each message of a stream, that exceeds a limit. It must be the first interceptor.
type Interceptor struct{}

func refuse(request any) error {
	if err := Check(request.(proto.Message)); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	return nil
}

// WrapUnary implements connect.Interceptor.
func (Interceptor) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if err := refuse(r.Any()); err != nil {
			return nil, err
		}
		res, err := next(ctx, r)
		return res, shorten(err, r.Any().(proto.Message))
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (Interceptor) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (Interceptor) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		checked := &checkedConn{StreamingHandlerConn: conn}
		err := next(ctx, checked)
		first, _ := checked.first.Load().(proto.Message)
		return shorten(err, first)
	}
}

type checkedConn struct {
	connect.StreamingHandlerConn
	// first is the stream's first request; later ones carry only data. A Receive may outlast its handler.
	first atomic.Value
}

// Receive implements connect.StreamingHandlerConn.
func (c *checkedConn) Receive(msg any) error {
	if err := c.StreamingHandlerConn.Receive(msg); err != nil {
		return err
	}
	c.first.CompareAndSwap(nil, msg)
	return refuse(msg)
}
