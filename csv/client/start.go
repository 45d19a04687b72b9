package client

import (
	"syscall"

	"quorate/csv"
	"quorate/disk"
)

// Start begins a read or an overwrite of a file, as a disk.Starter does. It returns false unless the
// transfer is one small command over this node's own path, for which nothing has to be waited for.
func (c *Client) Start(ino uint64, t disk.Transfer, done func(error)) bool {
	device, ok := c.o.Device.(disk.Starter)
	n := len(t.Data)
	if !ok || n == 0 || n > small || checkRange(ino, t.Offset, n) != nil || !c.whole(t.Offset, n) || c.way().Turn(false) != csv.TurnDirect {
		return false
	}
	s := span{t.Offset, t.Offset + int64(n)}
	in, at := c.tryAcquire(ino, s, t.Write)
	if in == nil {
		return false
	}
	t.Offset = at
	end := func(err error) {
		c.release(in, s, t.Write, err == nil)
		done(err)
	}
	started := device.Start(c.direct(), t, func(err error) {
		if err == nil {
			end(nil)
			return
		}
		op := c.reading(t.Data, at)
		if t.Write {
			op = c.writing(t.Data, at)
		}
		op.failed = err
		go func() { end(c.device(op)) }()
	})
	if !started {
		c.release(in, s, t.Write, false)
	}
	return started
}

// tryAcquire pins an inode, and locks s for a write, if s is known to be one written extent. at is
// where that lies on the device. It returns nil if it would have to ask or wait.
func (c *Client) tryAcquire(ino uint64, s span, write bool) (_ *inode, at int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.inodeLocked(ino)
	if c.ctx.Err() != nil || c.paused != csv.ReasonNone || in.recalling || write && in.locked(s) {
		return nil, 0
	}
	h, ok := in.enough(s.lo, int(s.hi-s.lo), write)
	if !ok || len(h.segs) != 1 || !overwrites(h, s.hi) {
		return nil, 0
	}
	in.pin()
	if write {
		in.ranges = append(in.ranges, s)
	}
	return in, physical(h.segs[0], s.lo)
}

// release undoes tryAcquire.
func (c *Client) release(in *inode, s span, write, succeeded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if write {
		if succeeded {
			in.mtime = c.o.Now().UnixNano()
		}
		in.unlock(s)
	}
	c.unpinLocked(in)
}

// LacksSetID tells whether a file is known, without asking, to have neither the set-user-ID nor
// the set-group-ID bit.
func (c *Client) LacksSetID(ino uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	in := c.inodes[ino]
	return in.current() && in.attr.Mode&(syscall.S_ISUID|syscall.S_ISGID) == 0
}
