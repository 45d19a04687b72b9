package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// metadataDepth is how many blocks of metadata are read or written at once. With blocks of 64 KiB that is
// 1 MiB: enough to hide the latency of a SAN, and little for a journal write to queue behind.
const metadataDepth = 16

// inParallel is a volume.Parallel with metadataDepth goroutines.
func inParallel(n int, do func(i int) error) error {
	var (
		next    atomic.Int64
		failure atomic.Pointer[error]
		workers sync.WaitGroup
	)
	for range min(n, metadataDepth) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(n) && failure.Load() == nil; i = next.Add(1) - 1 {
				if err := do(int(i)); err != nil {
					failure.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	workers.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

// beginCheckpointLocked writes a checkpoint in the background, while requests use the other half of the
// journal. With millions of extents a checkpoint writes hundreds of megabytes. No operation may be pending.
func (c *Coordinator) beginCheckpointLocked(ctx context.Context) error {
	s, err := c.v.BeginCheckpoint()
	if err != nil {
		return err
	}
	c.checkpointing = true
	c.work.Go(func() {
		began := time.Now()
		err := c.v.WriteCheckpoint(ctx, s)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.checkpointing = false
		if err != nil {
			c.failLocked(err)
			return
		}
		c.v.EndCheckpoint(s)
		c.cond.Broadcast()
		c.log.Debug("checkpoint written", zap.Duration("took", time.Since(began)))
	})
	return nil
}

// awaitIdleLocked waits until neither the journal nor a checkpoint is being written.
func (c *Coordinator) awaitIdleLocked() error {
	for (c.writing || c.checkpointing) && !c.stopping {
		c.cond.Wait()
	}
	if c.stopping {
		return ErrStopped
	}
	return nil
}
