package client

import (
	"time"

	"quorate/csv/csvpb"
	"quorate/csv/volume"
)

const (
	// mappingDelay is how long a lease on an open file must have lasted before all its extents are fetched. A request takes the exclusive
	// lease from another node, so nothing is fetched for a file whose lease keeps moving.
	mappingDelay = 2 * time.Second
	// mappingWindow is the number of blocks of one such request. Each can be an extent, and all I/O waits while they are cached.
	mappingWindow = 1 << 15
)

// scheduleMapping has the unknown extents of an open file fetched in the background. With them, a VM can use all the space that it has
// while the coordinator is out of reach. The caller holds mu.
func (c *Client) scheduleMapping(in *inode) {
	if in.mapping != nil || !c.needsMapping(in) {
		return
	}
	var mapping *time.Timer
	mapping = time.AfterFunc(mappingDelay, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.continueMapping(in, mapping)
	})
	in.mapping = mapping
}

// needsMapping reports whether an open file has blocks whose extents are unknown, and advances in.mapped to the first of them.
func (c *Client) needsMapping(in *inode) bool {
	if c.ctx.Err() != nil || c.opens[in.ino] == 0 || in.attr == nil {
		return false
	}
	in.mapped, _ = in.segs.find(in.mapped, func(volume.Extent) bool { return false })
	return in.mapped < volume.Blocks(in.attr.Size)
}

// continueMapping requests the next unknown extents, unless the lease was lost since mapping was scheduled. The caller holds mu.
func (c *Client) continueMapping(in *inode, mapping *time.Timer) {
	switch {
	case in.mapping != mapping:
	case !c.needsMapping(in):
		in.mapping = nil
	case in.recalling:
		mapping.Reset(mappingDelay)
	default:
		m := &csvpb.Map{Ino: in.ino, From: in.mapped, To: min(in.mapped+mappingWindow, volume.Blocks(in.attr.Size))}
		c.start(&csvpb.Request{Op: &csvpb.Request_Map{Map: m}}, func(r *csvpb.Response) {
			if r.Errno == 0 {
				c.continueMapping(in, mapping)
			} else if in.mapping == mapping {
				in.mapping = nil
			}
		})
	}
}

// forgetExtents discards the cached extents, and ends their fetching.
func (in *inode) forgetExtents() {
	if in.mapping != nil {
		in.mapping.Stop()
	}
	in.segs, in.mapped, in.mapping = nil, 0, nil
}
