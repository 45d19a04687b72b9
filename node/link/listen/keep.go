package listen

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"
)

// retryDelay is the delay before retrying to listen on an address that may be in use or not yet assigned.
const retryDelay = time.Second

// Keep runs serve on an address, and retries on failure, until stop cancels the context of serve. Failures
// are logged, and do not block the node. If the address is free, it accepts connections when Keep returns.
func Keep(address string, log *zap.Logger, serve func(context.Context, net.Listener) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	l, err := net.Listen("tcp", address)
	work.Go(func() {
		for said := ""; ; {
			if err == nil {
				err = serve(ctx, l)
			}
			if err != nil && !errors.Is(err, http.ErrServerClosed) && err.Error() != said {
				said = err.Error()
				log.Error("cannot serve on this address: retrying", zap.String("address", address), zap.Error(err))
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(retryDelay):
			}
			l, err = net.Listen("tcp", address)
		}
	})
	return func() {
		cancel()
		work.Wait()
	}
}
