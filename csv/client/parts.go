package client

import (
	"errors"
	"sync"
)

const (
	// maxUnsplit is the largest read or write that is sent to the LUN in one piece.
	maxUnsplit = 64 << 10
	// partSize is the size of the parts of a larger read or write, in bytes.
	partSize = 256 << 10
	// window is how many parts are in flight at once. 2 MiB are enough for 10 Gbit/s with a latency of up to
	// 1.7 ms. With more, the buffers of the target and of this node no longer fit into the CPU caches, and
	// small reads and writes are delayed.
	window = 8
)

// parts limits a client to its window: it has a token for each part in progress.
type parts chan struct{}

// do executes a read or write of n bytes. The parts of a large one may be executed in any order. If
// one fails, others may have been executed, as with a single write.
func (w parts) do(n int, do func(from, to int) error) error {
	if n <= maxUnsplit {
		return do(0, n)
	}
	errs := make([]error, (n+partSize-1)/partSize)
	var wg sync.WaitGroup
	for i := range errs {
		w <- struct{}{}
		wg.Go(func() {
			defer func() { <-w }()
			errs[i] = do(i*partSize, min((i+1)*partSize, n))
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
