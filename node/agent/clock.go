package agent

import (
	"context"
	"sync"
	"time"
)

// wallClock is the real clock of a server.
type wallClock struct{}

// Now implements Clock.
func (wallClock) Now() time.Time { return time.Now() }

// WallMS implements Clock.
func (wallClock) WallMS() int64 { return time.Now().UnixMilli() }

// WithTimeout implements Clock.
func (wallClock) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Wait implements Clock.
func (wallClock) Wait(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-changed:
	case <-or:
	case <-t.C:
	}
	return nil
}

// Go implements Clock.
func (wallClock) Go(f func()) { go f() }

func (a *Agent) clock() Clock {
	if a.World.Clock == nil {
		return wallClock{}
	}
	return a.World.Clock
}

func (a *Agent) now() time.Time { return a.clock().Now() }

func (a *Agent) wallMS() int64 { return a.clock().WallMS() }

func (a *Agent) since(t time.Time) time.Duration { return a.now().Sub(t) }

func (a *Agent) withTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return a.clock().WithTimeout(ctx, d)
}

// sleep waits for d, or until the context ends.
func (a *Agent) sleep(ctx context.Context, d time.Duration) error {
	return a.clock().Wait(ctx, d, nil, nil)
}

// waitClosed waits until changed is closed or the context ends.
func (a *Agent) waitClosed(ctx context.Context, changed <-chan struct{}) error {
	return a.clock().Wait(ctx, forever, changed, nil)
}

// parallel calls f(0) to f(n-1) concurrently, and waits for all calls to return.
func (a *Agent) parallel(n int, f func(int)) {
	if n == 0 {
		return
	}
	var mu sync.Mutex
	done, left := make(chan struct{}), n
	for i := range n {
		a.spawn(func() {
			f(i)
			mu.Lock()
			defer mu.Unlock()
			if left--; left == 0 {
				close(done)
			}
		})
	}
	_ = a.waitClosed(context.Background(), done)
}

// spawn runs f in a new goroutine.
func (a *Agent) spawn(f func()) { a.clock().Go(f) }
