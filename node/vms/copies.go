package vms

import (
	"context"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/claim"
)

// ImageCopies tracks the images that are being copied for new VMs, by VM name.
type ImageCopies struct {
	mu  sync.Mutex
	all map[string]*imageCopy
}

// imageCopy is the progress of one copy, in bytes.
type imageCopy struct{ done, total int64 }

// begin registers a copy. The caller reports progress through copied, and calls over at the end.
func (c *ImageCopies) begin(name string) (copied func(done, total int64), over func()) {
	one := &imageCopy{}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all == nil {
		c.all = map[string]*imageCopy{}
	}
	c.all[name] = one
	return func(done, total int64) {
			c.mu.Lock()
			defer c.mu.Unlock()
			one.done, one.total = done, total
		}, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.all[name] == one { // not the entry of a later attempt
				delete(c.all, name)
			}
		}
}

// BeginTask is begin for a copy that also reports to the task of ctx.
func (c *ImageCopies) BeginTask(ctx context.Context, name string) (copied func(done, total int64), over func()) {
	record, over := c.begin(name)
	return func(done, total int64) {
		record(done, total)
		claim.Progress(ctx, done, total)
	}, over
}

// VmCreateProgress implements the service.
func (h *Handlers) VmCreateProgress(
	_ context.Context, r *connect.Request[apipb.VmCreateProgressRequest],
) (*connect.Response[apipb.VmCreateProgressResponse], error) {
	if _, err := h.member(); err != nil {
		return nil, err
	}
	res := &apipb.VmCreateProgressResponse{}
	h.copies.mu.Lock()
	defer h.copies.mu.Unlock()
	if one := h.copies.all[r.Msg.Name]; one != nil {
		res.Copied, res.Total = one.done, one.total
	}
	return connect.NewResponse(res), nil
}
