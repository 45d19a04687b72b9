package client

import (
	"context"
	"errors"
	"fmt"

	"quorate/csv"
	"quorate/csv/volume"
)

// flushFile waits until all of this node's writes to a file are recorded or lost.
func (c *Client) flushFile(ino uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.inodes[ino]
	if in == nil {
		return nil
	}
	for want := in.lastWrite; in.lastRecorded < want; in.cond.Wait() {
		if c.ctx.Err() != nil {
			return errAborted
		}
		c.flushPending(in)
	}
	return nil
}

// takeWriteError returns and clears the error with which writes to a file were lost.
func (c *Client) takeWriteError(ino uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.inodes[ino]
	if in == nil {
		return nil
	}
	err := in.lost
	in.lost = nil
	return err
}

// flushAll waits until all of this node's writes are recorded or lost.
func (c *Client) flushAll() error {
	c.mu.Lock()
	var inos []uint64
	for ino, in := range c.inodes {
		if in.pending != nil || in.flushing != nil {
			c.flushPending(in)
			inos = append(inos, ino)
		}
	}
	c.mu.Unlock()
	var errs []error
	for _, ino := range inos {
		errs = append(errs, c.flushFile(ino))
	}
	return errors.Join(errs...)
}

// flushAllWithin is flushAll, but returns early when ctx ends.
func (c *Client) flushAllWithin(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- c.flushAll() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("record what was written to volume %q: %w", c.o.Volume, ctx.Err())
	}
}

// resumeWrites adopts the unrecorded writes of a previous process, which held the exclusive lease for them.
func (c *Client) resumeWrites(ws []csv.Written) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range ws {
		in := c.inodeLocked(w.Ino)
		in.mode = csv.Exclusive
		var es []volume.Extent
		if w.N > 0 {
			es = []volume.Extent{{File: w.File, N: w.N, Phys: w.Phys, Written: true}}
		}
		c.addPending(in, es, w.Size, w.Mtime)
		if len(in.pending.written) >= maxPendingExtents {
			c.flushPending(in)
		}
	}
	for _, in := range c.inodes {
		c.flushPending(in)
	}
}
