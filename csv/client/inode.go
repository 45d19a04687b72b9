package client

import (
	"slices"
	"sync"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// inode is this node's cached state of an inode. The client's mu guards it.
type inode struct {
	ino  uint64
	mode csv.Mode
	seen uint64 // the last grant that was received
	attr *csvpb.Inode
	// stale means that attr must be requested again, although the lease is still valid.
	stale bool
	segs  extentCache
	// mapped is a block before which segs has no gap, and mapping identifies the fetching of the rest, if that is in progress.
	mapped  uint64
	mapping *time.Timer
	// names caches the lookups in a directory, with 0 for a missing name. The entries are valid as long as
	// attr is.
	names map[string]uint64

	pins      int
	recalling bool
	keep      csv.Mode
	cond      *sync.Cond // signalled when pins, recalling or ranges change

	ranges []span // byte ranges locked by writers
	mtime  int64  // time of overwrites not yet reported to the coordinator; 0 if none
	used   uint64

	pending      *pendingWrites // writes that are not reported yet, or nil
	flushing     *pendingWrites // writes that are being reported, or nil
	timer        *time.Timer    // flushes pending
	flushAgain   bool           // pending is flushed as soon as flushing is acknowledged
	lastWrite    uint64         // sequence number of the last write
	lastRecorded uint64         // sequence number of the last write that was recorded or lost
	asked        uint64         // the block from which more space was last requested
	lost         error          // why writes were lost, until a Sync has returned the error

	opening sync.Mutex // orders the open and close requests to the coordinator
}

// inodeLocked returns the cached inode, and creates it if necessary.
func (c *Client) inodeLocked(ino uint64) *inode {
	c.tick++
	in := c.inodes[ino]
	if in == nil {
		c.trim()
		in = &inode{ino: ino, cond: sync.NewCond(&c.mu)}
		c.inodes[ino] = in
	}
	in.used = c.tick
	return in
}

// trim evicts some unused inodes if the cache is full.
func (c *Client) trim() {
	if len(c.inodes) < maxInodes {
		return
	}
	old := c.tick - maxInodes/2
	for ino, in := range c.inodes {
		if in.used < old && in.pins == 0 && !in.recalling && len(in.ranges) == 0 && c.opens[ino] == 0 && in.mtime == 0 {
			in.lower(csv.None)
			c.sendSettled(in)
			delete(c.inodes, ino)
		}
	}
}

// current reports whether the cached data of an inode is up to date across all nodes.
func (in *inode) current() bool {
	return in != nil && in.mode != csv.None && in.attr != nil && !in.stale && !in.recalling
}

// cacheResponse caches the inode and the lease in a response.
func (c *Client) cacheResponse(r *csvpb.Response) {
	if r.Inode == nil || r.Grant == 0 {
		return
	}
	in := c.inodeLocked(r.Inode.Ino)
	in.mode = csv.Mode(r.Lease)
	in.seen = max(in.seen, r.Grant)
	if in.stale {
		in.names = nil
	}
	in.attr, in.stale = r.Inode, false
	for _, e := range r.Extents {
		in.segs.set(volume.Extent{File: e.File, N: e.N, Phys: e.Phys, Written: e.Written})
	}
	in.applyPending()
	c.scheduleMapping(in)
}

// markStale marks attributes as stale after an operation of this node has changed them.
func (c *Client) markStale(inos ...uint64) {
	for _, ino := range inos {
		if in := c.inodes[ino]; in != nil {
			in.stale = true
		}
	}
}

// lower reduces the lease to mode.
func (in *inode) lower(mode csv.Mode) {
	in.mode = min(in.mode, mode)
	if in.mode == csv.None {
		in.attr, in.names = nil, nil
		in.forgetExtents()
	}
}

func (c *Client) sendSettled(in *inode) {
	c.enqueue(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Settled{Settled: &csvpb.Settled{
		Ino: in.ino, Mode: uint32(in.mode), Seen: in.seen,
	}}})
}

// handleRecall acknowledges a recall as soon as no operation uses the lease.
func (c *Client) handleRecall(ino uint64, keep csv.Mode) {
	in := c.inodeLocked(ino)
	if in.recalling {
		in.keep = min(in.keep, keep)
		return
	}
	if in.pins == 0 {
		in.lower(keep)
		c.sendSettled(in)
		return
	}
	in.recalling, in.keep = true, keep
	c.flushPending(in)
}

// pin delays the acknowledgement of recalls. The caller holds mu.
func (in *inode) pin() { in.pins++ }

// unpin undoes pin, and acknowledges a waiting recall.
func (c *Client) unpin(in *inode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unpinLocked(in)
}

func (c *Client) unpinLocked(in *inode) {
	in.pins--
	if in.pins == 0 && in.recalling {
		in.recalling = false
		in.lower(in.keep)
		c.sendSettled(in)
		in.cond.Broadcast()
	}
}

// span is a range of bytes.
type span struct{ lo, hi int64 }

// lockRange waits until no other write holds a range that overlaps s, and locks s.
func (c *Client) lockRange(in *inode, s span) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		if c.ctx.Err() != nil {
			return errAborted
		}
		if !in.locked(s) {
			in.ranges = append(in.ranges, s)
			return nil
		}
		in.cond.Wait()
	}
}

// locked reports whether a write holds a range that overlaps s.
func (in *inode) locked(s span) bool {
	return slices.ContainsFunc(in.ranges, func(r span) bool { return r.lo < s.hi && s.lo < r.hi })
}

func (c *Client) unlockRange(in *inode, s span) {
	c.mu.Lock()
	defer c.mu.Unlock()
	in.unlock(s)
}

func (in *inode) unlock(s span) {
	for i, r := range in.ranges {
		if r == s {
			in.ranges[i] = in.ranges[len(in.ranges)-1]
			in.ranges = in.ranges[:len(in.ranges)-1]
			break
		}
	}
	in.cond.Broadcast()
}
