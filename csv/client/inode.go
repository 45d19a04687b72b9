package client

import (
	"slices"
	"sync"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// inode is what this node remembers of an inode. The client's mu guards it.
type inode struct {
	ino  uint64
	mode csv.Mode
	seen uint64 // the last grant that was received
	attr *csvpb.Inode
	// stale means that attr must be requested again, although the lease is still valid.
	stale bool
	segs  segments
	// names has the results of lookups in a directory, 0 for a missing name; they are valid as long as attr.
	names map[string]uint64

	pins      int
	recalling bool
	keep      csv.Mode
	cond      *sync.Cond // signalled when pins, recalling or ranges change

	ranges []span // of the file, under a writer's lock
	mtime  int64  // of overwrites that were not reported to the coordinator; 0: none
	used   uint64

	later   *untold     // writes that are not reported yet; nil: none
	telling *untold     // writes that are being reported; nil: none
	timer   *time.Timer // reports later
	hurry   bool        // later is reported as soon as telling is answered
	noted   uint64      // number of the last write
	told    uint64      // number of the last write that was recorded, or lost
	asked   uint64      // the block from which more space was last requested
	lost    error       // why something was lost, until a Sync has returned it

	opening sync.Mutex // keeps open and close in order towards the coordinator
}

// inodeLocked returns the remembered inode, and creates it if necessary.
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

// trim forgets some unused inodes if there are too many.
func (c *Client) trim() {
	if len(c.inodes) < maxInodes {
		return
	}
	old := c.tick - maxInodes/2
	for ino, in := range c.inodes {
		if in.used < old && in.pins == 0 && !in.recalling && len(in.ranges) == 0 && c.opens[ino] == 0 && in.mtime == 0 {
			in.lower(csv.None)
			c.settled(in)
			delete(c.inodes, ino)
		}
	}
}

// current tells whether the remembered data of an inode is valid on all nodes.
func (in *inode) current() bool {
	return in != nil && in.mode != csv.None && in.attr != nil && !in.stale && !in.recalling
}

// learn stores the inode and the lease from an answer.
func (c *Client) learn(r *csvpb.Response) {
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
	in.amend()
}

// doubt marks attributes as outdated after an operation of this node has changed them.
func (c *Client) doubt(inos ...uint64) {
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
		in.segs = nil
	}
}

func (c *Client) settled(in *inode) {
	c.enqueue(&csvpb.ToCoordinator{Body: &csvpb.ToCoordinator_Settled{Settled: &csvpb.Settled{
		Ino: in.ino, Mode: uint32(in.mode), Seen: in.seen,
	}}})
}

// recalled answers a recall as soon as no operation uses the lease.
func (c *Client) recalled(ino uint64, keep csv.Mode) {
	in := c.inodeLocked(ino)
	if in.recalling {
		in.keep = min(in.keep, keep)
		return
	}
	if in.pins == 0 {
		in.lower(keep)
		c.settled(in)
		return
	}
	in.recalling, in.keep = true, keep
	c.tellNow(in)
}

// pin delays answers to recalls; mu is held.
func (in *inode) pin() { in.pins++ }

// unpin ends pin, and answers a waiting recall.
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
		c.settled(in)
		in.cond.Broadcast()
	}
}

// span is a range of bytes.
type span struct{ lo, hi int64 }

// lockRange waits until nobody writes within s.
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

// locked tells whether somebody writes within s.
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
