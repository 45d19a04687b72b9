package coordinator

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// retryDelay is how long the committer waits before it retries a failed journal write.
const retryDelay = 100 * time.Millisecond

// changedLocked counts a change, and wakes the committer and all waiters.
func (c *Coordinator) changedLocked() {
	c.seq++
	select {
	case c.kick <- struct{}{}:
	default:
	}
	c.cond.Broadcast()
}

// commit writes the journal until the coordinator stops. Cancelling ctx aborts the journal I/O.
func (c *Coordinator) commit(ctx context.Context) {
	for {
		select {
		case <-c.quit:
			return
		case <-c.kick:
		}
		for c.commitOnce(ctx) {
		}
	}
}

// commitOnce writes one journal record, and reports whether more changes may be pending.
func (c *Coordinator) commitOnce(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping {
		return false
	}
	if !c.v.Pending() {
		c.settleLocked(c.seq)
		return false
	}
	if c.v.JournalFull() {
		if c.checkpointing {
			c.cond.Wait()
			return true
		}
		// More was pending than fits a record for so long that no checkpoint could begin in the background.
		if err := c.v.Checkpoint(ctx); err != nil {
			c.failLocked(err)
			return false
		}
		c.settleLocked(c.seq)
		return true
	}
	b := c.v.Take()
	mark, whole := c.seq, !c.v.Pending()
	if whole && !c.checkpointing && c.v.NeedCheckpoint() {
		if err := c.beginCheckpointLocked(ctx); err != nil {
			c.failLocked(err)
			return false
		}
	}
	c.writing = true
	c.mu.Unlock()
	err := c.v.Write(ctx, b)
	for err != nil && ctx.Err() == nil && !isFenced(err) {
		c.log.Warn("failed to write the journal; retrying the same record", zap.Error(err))
		select {
		case <-ctx.Done():
		case <-time.After(retryDelay):
		}
		err = c.v.Write(ctx, b)
	}
	c.mu.Lock()
	c.writing = false
	c.cond.Broadcast()
	if err != nil {
		c.failLocked(err)
		return false
	}
	c.v.Done(b)
	if whole {
		c.settleLocked(mark)
	}
	return true
}

func (c *Coordinator) settleLocked(mark uint64) {
	c.durable = max(c.durable, mark)
	c.cond.Broadcast()
}

// failLocked stops the coordinator after an error that leaves it unable to guarantee durability.
func (c *Coordinator) failLocked(err error) {
	if c.fault == nil && c.ctx.Err() != nil {
		c.fault = ErrStopped // the stop was requested
	}
	if c.fault == nil {
		c.fault = err
		c.log.Error("stopping the coordinator after an error", zap.Error(err))
	}
	c.stopLocked()
}
