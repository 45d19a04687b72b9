package agent

import (
	"context"
	"sync"
	"time"
)

// firstTargetWait is the longest time that other migrations wait for the first target.
const firstTargetWait = 10 * time.Second

// firstTarget lets the first outgoing migration prepare its target alone. Competing for CPUs would make it
// ready later, and the link is idle until then. Once a copy is in progress, any number of targets are
// prepared concurrently.
type firstTarget struct {
	mu    sync.Mutex
	ready chan struct{} // closed when the first target is ready; nil if no first target is being prepared
}

// begin waits while another migration prepares the first target. copying is true if a copy is in progress.
// The caller must call done when its target is ready or has failed; done is idempotent.
func (f *firstTarget) begin(
	ctx context.Context, copying bool, wait func(ctx context.Context, d time.Duration, changed, or <-chan struct{}) error,
) (done func()) {
	f.mu.Lock()
	before := f.ready
	if before == nil && !copying {
		mine := make(chan struct{})
		f.ready = mine
		f.mu.Unlock()
		return sync.OnceFunc(func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.ready = nil
			close(mine)
		})
	}
	f.mu.Unlock()
	if before != nil && !copying {
		_ = wait(ctx, firstTargetWait, before, nil) // the migration proceeds however the wait ends
	}
	return func() {}
}
