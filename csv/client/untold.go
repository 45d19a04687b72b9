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
	// tellAfter is how long writes may wait until they are reported.
	tellAfter = 2 * time.Second
	// fewUntold is the number of extents up to which a report can wait.
	fewUntold = 128
	// maxUntold limits how many extents are reported at once: a record of the smallest journal must
	// have room for their changes.
	maxUntold = 512
	// enoughAhead is how many blocks a growing file should have in advance, if it has written as many in a row.
	enoughAhead = (64 << 20) / volume.BlockSize
)

// untold has writes to a file with the exclusive lease that are not recorded: blocks that were
// filled for the first time, and the new end of the file. Only this node sees them: if another node
// accesses the file, the lease is recalled, and the recall is not answered until they are recorded.
// So writers need not wait for the coordinator, and only data that was not synced can be lost with
// this node.
type untold struct {
	written segments
	size    int64  // 0: the file did not become longer
	mtime   int64  // of the last write
	batch   uint64 // identifies it if it outlives the process; the numbers are ascending
	upTo    uint64 // the last write that it contains
}

// note records a write of [off, to) before it is answered; the inode is pinned. It returns ESTALE
// if the lease was lost.
func (c *Client) note(in *inode, h held, off, to int64) error {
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
	for in.later != nil && len(in.later.written)+len(es) > maxUntold {
		if c.ctx.Err() != nil {
			return errAborted
		}
		c.tellNow(in)
		if in.later != nil {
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
	c.add(in, es, size, c.o.Now().UnixNano())
	if len(in.later.written) >= fewUntold || in.recalling {
		c.tellNow(in) // whoever waits for the lease also waits for it
	}
	if size > 0 {
		c.askAhead(in, last)
	}
	return nil
}

// askAhead requests more space for a growing file before its space is used up, so that writers need
// not wait. The result is stored, or ignored: a writer without space requests it again. mu is held.
func (c *Client) askAhead(in *inode, last uint64) {
	end, _ := in.segs.find(last, volume.Extent.Hole)
	enough := in.segs.writtenBefore(last, enoughAhead)
	if in.asked < end {
		// The coordinator gives a small share of the free space. Asking again while that lasts would take all of it.
		enough = min(enough, end-in.asked)
	}
	if end == in.asked || end-last >= enough || end >= volume.MaxFileSize/volume.BlockSize {
		return
	}
	in.asked = end
	m := &csvpb.Map{Ino: in.ino, From: end, To: end + 1, Write: true}
	c.start(&csvpb.Request{Op: &csvpb.Request_Map{Map: m}}, nil)
}

// add adds a write; mu is held.
func (c *Client) add(in *inode, es []volume.Extent, size, mtime int64) {
	if in.later == nil {
		if in.telling == nil {
			in.pin() // until everything is reported
		}
		c.batches++
		in.later = &untold{batch: c.batches}
		in.timer = time.AfterFunc(tellAfter, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.tellNow(in)
		})
	}
	u := in.later
	for _, e := range es {
		u.written.set(e)
		in.segs.set(e)
	}
	if in.attr != nil {
		in.attr.Size = max(in.attr.Size, size)
	}
	u.size, u.mtime = max(u.size, size), max(u.mtime, mtime)
	in.noted++
	u.upTo = in.noted
	c.keep(in.ino, u.batch, es, size, mtime)
}

// keep stores a write so that it outlives the process. The size comes first, because no block
// behind the end counts as written.
func (c *Client) keep(ino, batch uint64, es []volume.Extent, size, mtime int64) {
	w := csv.Written{Ino: ino, Size: size, Mtime: mtime}
	if len(es) == 0 {
		c.o.Keep.Written(batch, w)
	}
	for _, e := range es {
		w.File, w.Phys, w.N = e.File, e.Phys, e.N
		c.o.Keep.Written(batch, w)
	}
}

// amend adds changes that the coordinator may not have recorded to its answer; mu is held.
func (in *inode) amend() {
	for _, u := range []*untold{in.telling, in.later} {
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

// alone returns the minimum length of a file, and since when, as far as only this node knows; mu is held.
func (in *inode) alone() (size, mtime int64) {
	mtime = in.mtime
	for _, u := range []*untold{in.telling, in.later} {
		if u != nil {
			size, mtime = max(size, u.size), max(mtime, u.mtime)
		}
	}
	return size, mtime
}

// tellNow reports writes to the coordinator, now or after the answer to the present report; mu is held.
func (c *Client) tellNow(in *inode) {
	if in.later == nil {
		return
	}
	if in.hurry = in.telling != nil; in.hurry {
		return
	}
	u := in.later
	in.telling, in.later = u, nil
	in.timer.Stop()
	m := &csvpb.Commit{Ino: in.ino, Size: u.size, Mtime: u.mtime}
	for _, e := range u.written {
		m.Written = append(m.Written, &csvpb.Extent{File: e.File, N: e.N, Phys: e.Phys, Written: true})
	}
	c.start(&csvpb.Request{Op: &csvpb.Request_Commit{Commit: m}}, func(r *csvpb.Response) { c.recorded(in, r) })
}

// recorded handles the answer; mu is held.
func (c *Client) recorded(in *inode, r *csvpb.Response) {
	c.over(in, &in.telling)
	if r.Errno != 0 { // the volume was damaged, or given to others
		in.lost = fmt.Errorf("what was written to inode %d could not be recorded: %s: %w", in.ino, r.Message, syscall.EIO)
		c.log.Error("some written data is lost", zap.Uint64("inode", in.ino), zap.String("reason", r.Message))
		in.lowerStale()
		c.over(in, &in.later)
	}
	if in.later == nil && in.telling == nil {
		c.unpinLocked(in)
	} else if in.hurry || in.recalling {
		c.tellNow(in)
	}
	in.cond.Broadcast()
}

// over forgets what was recorded or lost, here and in Keep.
func (c *Client) over(in *inode, u **untold) {
	if *u == nil {
		return
	}
	in.told = (*u).upTo
	c.o.Keep.Recorded(in.ino, (*u).batch)
	*u = nil
}
