package witness

import (
	"context"
	"sync"
	"time"
)

// Clock provides a host with the time and with timers. The simulator replaces it.
type Clock interface {
	Now() time.Time
	// Sleep returns after d, when ctx ends, or when wake is closed.
	Sleep(ctx context.Context, d time.Duration, wake <-chan struct{})
	// WithTimeout is context.WithTimeout.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// NewLock makes a lock that can be held while the LUN is accessed.
	NewLock() sync.Locker
}

type realClock struct{}

func (realClock) Now() time.Time { return time.Now() }

func (realClock) Sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-wake:
	case <-t.C:
	}
}

func (realClock) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

func (realClock) NewLock() sync.Locker { return &sync.Mutex{} }
