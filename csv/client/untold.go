package client

import (
	"fmt"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

const (
	// flushDelay is how long writes may stay unreported.
	flushDelay = 2 * time.Second
	// flushThreshold is the number of pending extents that triggers a report.
	flushThreshold = 128
	// maxPendingExtents limits how many extents are reported at once. Their changes must fit into one record
	// of the smallest journal.
	maxPendingExtents = 512
	// maxPreallocation is how many blocks are preallocated for a growing file, once it has written that many
	// in a row.
	maxPreallocation = (64 << 20) / volume.BlockSize
)

// pendingWrites holds the unrecorded writes to a file under the exclusive lease: blocks that were written for
// the first time, and the new end of the file. Only this node sees them. If another node accesses the file,
// the lease is recalled, and the recall is acknowledged only after they are recorded. Writers thus need not
// wait for the coordinator, and only unsynced data can be lost with this node.
type pendingWrites struct {
	written segments
	size    int64  // 0 if the file did not grow
	mtime   int64  // of the last write
	batch   uint64 // identifies the batch in Keep; the numbers ascend
	upTo    uint64 // sequence number of the last write in the batch
}

// trackWrite adds a write of [off, to) to the pending writes before the write is acknowledged. The inode is
// pinned. It returns ESTALE if the lease was lost.
func (c *Client) trackWrite(in *inode, h pinnedRange, off, to int64) error {
	first, last := uint64(off/volume.BlockSize), volume.Blocks(to)
	c.mu.Lock()
	defer c.mu.Unlock()
	var es []volume.Extent
	for _, e := range h.segs {
		if e = cut(e, first, last); !e.Written {
			e.Written = true
			es = append(es, e)
		}
	}
	for in.pending != nil && len(in.pending.written)+len(es) > maxPendingExtents {
		if c.ctx.Err() != nil {
			return errAborted
		}
		c.flushPending(in)
		if in.pending != nil {
			in.cond.Wait()
		}
	}
	if in.mode != csv.Exclusive || in.attr == nil {
		return fmt.Errorf("inode %d: the exclusive lease was lost: %w", in.ino, syscall.ESTALE)
	}
	size := int64(0)
	if to > in.attr.Size {
		size = to
	}
	c.addPending(in, es, size, c.o.Now().UnixNano())
	if len(in.pending.written) >= flushThreshold || in.recalling {
		c.flushPending(in) // a node that waits for the lease also waits for this report
	}
	if size > 0 {
		c.preallocate(in, last)
	}
	return nil
}

// preallocate requests more space for a growing file before it runs out, so that writers need not wait. A
// failure is ignored, because a writer without space requests it again. The caller holds mu.
func (c *Client) preallocate(in *inode, last uint64) {
	end, _ := in.segs.find(last, volume.Extent.Hole)
	enough := in.segs.writtenBefore(last, maxPreallocation)
	if in.asked < end {
		// The coordinator grants only a small share of the free space. Requesting more before that is used
		// would take all of the space.
		enough = min(enough, end-in.asked)
	}
	if end == in.asked || end-last >= enough || end >= volume.MaxLargeFileSize/volume.BlockSize {
		return
	}
	in.asked = end
	m := &csvpb.Map{Ino: in.ino, From: end, To: end + 1, Write: true}
	c.start(&csvpb.Request{Op: &csvpb.Request_Map{Map: m}}, nil)
}

// addPending adds a write to the pending batch. The caller holds mu.
func (c *Client) addPending(in *inode, es []volume.Extent, size, mtime int64) {
	if in.pending == nil {
		if in.flushing == nil {
			in.pin() // until all writes are recorded
		}
		c.batches++
		in.pending = &pendingWrites{batch: c.batches}
		in.timer = time.AfterFunc(flushDelay, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.flushPending(in)
		})
	}
	u := in.pending
	for _, e := range es {
		u.written.set(e)
		in.segs.set(e)
	}
	if in.attr != nil {
		in.attr.Size = max(in.attr.Size, size)
	}
	u.size, u.mtime = max(u.size, size), max(u.mtime, mtime)
	in.lastWrite++
	u.upTo = in.lastWrite
	c.persistWrite(in.ino, u.batch, es, size, mtime)
}

// persistWrite stores a write in Keep so that it survives the process. The size comes first, because no block
// beyond the end of the file is considered written.
func (c *Client) persistWrite(ino, batch uint64, es []volume.Extent, size, mtime int64) {
	w := csv.Written{Ino: ino, Size: size, Mtime: mtime}
	if len(es) == 0 {
		c.o.Keep.Written(batch, w)
	}
	for _, e := range es {
		w.File = e.File
		w.Phys = e.Phys
		w.N = e.N
		c.o.Keep.Written(batch, w)
	}
}

// applyPending applies the writes that the coordinator may not have recorded on top of its response. The
// caller holds mu.
func (in *inode) applyPending() {
	for _, u := range []*pendingWrites{in.flushing, in.pending} {
		if u == nil {
			continue
		}
		for _, e := range u.written {
			in.segs.set(e)
		}
		if in.attr != nil {
			in.attr.Size = max(in.attr.Size, u.size)
		}
	}
}

// localSize returns a file's minimum size and its modification time from the writes that only this node
// knows. The caller holds mu.
func (in *inode) localSize() (size, mtime int64) {
	mtime = in.mtime
	for _, u := range []*pendingWrites{in.flushing, in.pending} {
		if u != nil {
			size, mtime = max(size, u.size), max(mtime, u.mtime)
		}
	}
	return size, mtime
}

// flushPending reports the pending writes to the coordinator, now or when the report in flight is
// acknowledged. The caller holds mu.
func (c *Client) flushPending(in *inode) {
	if in.pending == nil {
		return
	}
	if in.flushAgain = in.flushing != nil; in.flushAgain {
		return
	}
	u := in.pending
	in.flushing, in.pending = u, nil
	in.timer.Stop()
	m := &csvpb.Commit{Ino: in.ino, Size: u.size, Mtime: u.mtime}
	for _, e := range u.written {
		m.Written = append(m.Written, &csvpb.Extent{File: e.File, N: e.N, Phys: e.Phys, Written: true})
	}
	c.start(&csvpb.Request{Op: &csvpb.Request_Commit{Commit: m}}, func(r *csvpb.Response) { c.handleFlushed(in, r) })
}

// handleFlushed handles the response to a report of writes. The caller holds mu.
func (c *Client) handleFlushed(in *inode, r *csvpb.Response) {
	c.dropBatch(in, &in.flushing)
	if r.Errno != 0 { // the volume was damaged, or this node has lost access
		in.lost = fmt.Errorf("writes to inode %d could not be recorded: %s: %w", in.ino, r.Message, syscall.EIO)
		c.log.Error("some written data is lost", zap.Uint64("inode", in.ino), zap.String("reason", r.Message))
		in.lowerStale()
		c.dropBatch(in, &in.pending)
	}
	if in.pending == nil && in.flushing == nil {
		c.unpinLocked(in)
	} else if in.flushAgain || in.recalling {
		c.flushPending(in)
	}
	in.cond.Broadcast()
}

// dropBatch forgets a batch that was recorded or lost, here and in Keep.
func (c *Client) dropBatch(in *inode, u **pendingWrites) {
	if *u == nil {
		return
	}
	in.lastRecorded = (*u).upTo
	c.o.Keep.Recorded(in.ino, (*u).batch)
	*u = nil
}
