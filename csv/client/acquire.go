package client

import (
	"fmt"
	"syscall"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

// readWindow is the minimum number of blocks whose extents a read requests. A write requests only its own
// blocks.
const readWindow = 1024

// pinnedRange is the cached state that an operation may use until it unpins the inode.
type pinnedRange struct {
	segs []volume.Extent // extents of all requested blocks; for reads, only up to the end of the file
	size int64
	mode csv.Mode
}

// acquire pins the inode with the lease and the extents needed to read or write [off, off+n). When it
// returns, the blocks to be written are allocated. A write to part of a device block first reads the rest of
// that block, so it takes the exclusive lease to keep other nodes from writing there meanwhile.
func (c *Client) acquire(in *inode, off int64, n int, write bool) (pinnedRange, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pinned := false
	for {
		if c.ctx.Err() != nil {
			return pinnedRange{}, errAborted
		}
		if in.recalling && !pinned {
			in.cond.Wait()
			continue
		}
		if h, ok := in.cachedRange(off, n, write); ok && (!write || in.mode == csv.Exclusive || c.isAligned(off, n)) {
			if !pinned {
				in.pin()
			}
			return h, nil
		}
		if pinned {
			c.mu.Unlock()
			c.unpin(in)
			c.mu.Lock()
		}
		k := c.start(c.mapRequest(in, off, n, write), func(r *csvpb.Response) {
			if r.Errno == 0 {
				in.pin()
			}
		})
		c.mu.Unlock()
		_, err := c.finish(k, nil)
		c.mu.Lock()
		if pinned = err == nil; !pinned {
			return pinnedRange{}, err
		}
	}
}

// isAligned reports whether [off, off+n) of a file consists of whole device blocks.
func (c *Client) isAligned(off int64, n int) bool {
	return off%c.blockSize == 0 && int64(n)%c.blockSize == 0
}

// cachedRange returns the range if the cached lease and extents suffice for the operation. The caller holds
// mu.
func (in *inode) cachedRange(off int64, n int, write bool) (pinnedRange, bool) {
	if in.mode == csv.None || in.attr == nil {
		return pinnedRange{}, false
	}
	h := pinnedRange{size: in.attr.Size, mode: in.mode}
	end := off + int64(n)
	if !write {
		if end = min(end, h.size); end <= off {
			return h, true
		}
	}
	var ok bool
	if h.segs, ok = in.segs.get(uint64(off/volume.BlockSize), volume.Blocks(end)); !ok {
		return pinnedRange{}, false
	}
	if write && !overwrites(h, end) && (in.mode != csv.Exclusive || hasHoles(h.segs)) {
		return pinnedRange{}, false
	}
	return h, true
}

// overwrites reports whether a write up to end changes no metadata.
func overwrites(h pinnedRange, end int64) bool { return end <= h.size && !hasUnwritten(h.segs) }

func hasHoles(es []volume.Extent) bool {
	for _, e := range es {
		if e.Hole() {
			return true
		}
	}
	return false
}

// hasUnwritten reports whether any extent was never written.
func hasUnwritten(es []volume.Extent) bool {
	for _, e := range es {
		if !e.Written {
			return true
		}
	}
	return false
}

func (c *Client) mapRequest(in *inode, off int64, n int, write bool) *csvpb.Request {
	m := &csvpb.Map{Ino: in.ino, From: uint64(off / volume.BlockSize), To: volume.Blocks(off + int64(n)), Write: write}
	if !write {
		m.To = min(max(m.To, m.From+readWindow), volume.MaxLargeFileSize/volume.BlockSize)
	}
	return &csvpb.Request{Op: &csvpb.Request_Map{Map: m}}
}

// checkRange refuses ranges that no file can have.
func checkRange(ino uint64, off int64, n int) error {
	if off < 0 || off > volume.MaxLargeFileSize-int64(n) {
		return fmt.Errorf("%d bytes at %d of inode %d: %w", n, off, ino, syscall.EFBIG)
	}
	return nil
}
