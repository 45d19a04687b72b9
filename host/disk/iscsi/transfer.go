//go:build cgo

package iscsi

import (
	"context"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// path is one logical unit reached through a session. It implements
// scsi.Transport.
type path struct {
	*session
	unit scsi.Address
}

var (
	_ scsi.Transport = path{}
	_ scsi.Starter   = path{}
)

func (p path) request(timeout time.Duration) *request {
	now := time.Now()
	return &request{unit: p.unit, began: now, deadline: now.Add(timeout)}
}

// Do executes one command.
func (p path) Do(ctx context.Context, c scsi.Command) (scsi.Result, error) {
	r := p.command(c)
	o, err := p.do(ctx, r)
	o.err = err
	return p.result(r, o)
}

// Start implements scsi.Starter.
func (p path) Start(ctx context.Context, c scsi.Command, done func(scsi.Result, error)) {
	r := p.command(c)
	r.bound = disk.SessionOf(ctx)
	stop := context.AfterFunc(ctx, func() {
		if r.state.CompareAndSwap(waiting, abandoned) {
			done(p.result(r, outcome{err: ctx.Err()}))
		}
	})
	r.then = func(o outcome) {
		stop()
		done(p.result(r, o))
	}
	if r.batched = c.Batch != nil; r.batched {
		c.Batch.Add(p.session)
	}
	if err := p.begin(r); err != nil {
		r.finish(outcome{err: err})
	}
}

// command builds the request for a command. The caller must call result afterwards.
func (p path) command(c scsi.Command) *request {
	r := p.request(max(p.o.Timeout, c.Patience))
	r.slow = c.Patience > p.o.Timeout
	r.cdbN, r.dir = copy(r.cdb[:], c.CDB), c.Direction
	if len(c.Data) > 0 {
		r.pin.Pin(&c.Data[0])
		r.data = c.Data
	}
	if c.Direction == scsi.In {
		clear(c.Data) // do not expose the buffer's old contents if the target sends less than it claims
	}
	return r
}

// result gives the data of a command back to its caller. The session's mu must not be held.
func (p path) result(r *request, o outcome) (scsi.Result, error) {
	if o.err != nil {
		p.detach(r)
	}
	r.pin.Unpin()
	o.result.Moved = min(len(r.data), max(0, o.result.Moved))
	return o.result, o.err
}
