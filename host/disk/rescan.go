package disk

import (
	"context"
	"errors"
)

// Rescanner is a Device whose size may change while it is open.
type Rescanner interface {
	// Rescan rereads the size, and returns the updated Info.
	Rescan(ctx context.Context) (Info, error)
}

// Rescan rereads a device's size, retrying after unit attentions (a target reports 2a/09 when the capacity
// has changed, SPC-4 table D.2). For a device that is not a Rescanner, it returns the known size.
func Rescan(ctx context.Context, dev Device) (Info, error) {
	r, ok := dev.(Rescanner)
	if !ok {
		return dev.Info(), nil
	}
	var info Info
	var err error
	for range guardTries {
		info, err = r.Rescan(ctx)
		if _, ok := errors.AsType[*AttentionError](err); !ok {
			break
		}
	}
	return info, err
}

// Rescan rereads the size of the LUN behind the gate. It writes nothing.
func (g *Guard) Rescan(ctx context.Context) (Info, error) {
	var info Info
	var err error
	for range guardTries {
		if err = g.checkNotClosed(); err != nil {
			return Info{}, err
		}
		if info, err = Rescan(ctx, g.lun); !g.handleAttention(err) {
			return info, err
		}
	}
	return info, err
}

// Rescan rereads the size, and calls the hook with OpRescan.
func (f *Faulty) Rescan(ctx context.Context) (info Info, err error) {
	err = f.around(ctx, Op{Kind: OpRescan}, func() (e error) { info, e = Rescan(ctx, f.lun); return e })
	return info, err
}

// Rescan rereads the size of the wrapped device.
func (c *Crashing) Rescan(ctx context.Context) (Info, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.aliveLocked(); err != nil {
		return Info{}, err
	}
	return Rescan(ctx, c.dev)
}

// Resize sets the LUN's size in bytes, a multiple of its block size. Open handles keep the old size until
// they call Rescan.
func (m *Memory) Resize(size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.info.Size = size
}

// Rescan rescans the embedded LUN.
func (m *Memory) Rescan(ctx context.Context) (Info, error) { return Rescan(ctx, m.LUN) }

// knownLocked returns the LUN's Info with the size that this handle has cached.
func (h *handle) knownLocked() Info {
	if h.size == 0 {
		h.size = h.m.info.Size
	}
	info := h.m.info
	info.Size = h.size
	return info
}

// Rescan updates the cached size.
func (h *handle) Rescan(ctx context.Context) (Info, error) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	if err := h.beginLocked(ctx); err != nil {
		return Info{}, err
	}
	h.size = h.m.info.Size
	return h.m.info, nil
}

// rangeLocked is like CheckRange, but checks whether the LUN has grown when an access is past the cached
// size, as scsi.Unit does.
func (h *handle) rangeLocked(off int64, n int) error {
	err := CheckRange(h.knownLocked(), off, n)
	if err != nil && h.size < h.m.info.Size {
		h.size = h.m.info.Size
		err = CheckRange(h.m.info, off, n)
	}
	return err
}
