package disk

import (
	"context"
	"fmt"
	"maps"
)

// OpUnmap is the operation of a Faulty for Unmap. Op.Off and Op.Len describe its first range.
const OpUnmap OpKind = "unmap"

// thinProvisioning is how a Memory treats Unmap.
type thinProvisioning struct {
	limits UnmapLimits
	lax    bool
}

// Thin makes the LUN thinly provisioned. With lax, it executes an Unmap regardless of reservations, as tgt
// does.
func (m *Memory) Thin(limits UnmapLimits, lax bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.thin = &thinProvisioning{limits: limits, lax: lax}
}

// Mapped returns the number of bytes that were written and not unmapped.
func (m *Memory) Mapped() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return int64(len(m.blocks)) * int64(m.info.BlockSize)
}

func (m *Memory) checkThinLocked() error {
	if m.thin == nil {
		return fmt.Errorf("the LUN is not thinly provisioned: %w (%w)", ErrUnsupported, &SenseError{Key: 5, ASC: 0x20})
	}
	return nil
}

func (h *handle) UnmapLimits(ctx context.Context) (UnmapLimits, error) {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	if err := h.beginLocked(ctx); err != nil {
		return UnmapLimits{}, err
	}
	if err := h.m.checkThinLocked(); err != nil {
		return UnmapLimits{}, err
	}
	return h.m.thin.limits, nil
}

// Unmap rejects a command that exceeds the limits (26/00), and frees only whole granules. Hold delays it like
// a write.
func (h *handle) Unmap(ctx context.Context, ranges []Range) error {
	m := h.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := h.beginLocked(ctx); err != nil {
		return err
	}
	if err := m.checkThinLocked(); err != nil {
		return err
	}
	if !m.thin.lax && !m.table.mayWrite(h.n) {
		return m.conflict("unmap", h.n)
	}
	var total int64
	for _, r := range ranges {
		if err := h.rangeLocked(r.Offset, int(r.Length)); err != nil {
			return err
		}
		total += r.Length
	}
	if total > m.thin.limits.MaxBytes || len(ranges) > m.thin.limits.MaxRanges {
		return &SenseError{Key: 5, ASC: 0x26}
	}
	if err := m.waitLocked(h.n); err != nil {
		return err
	}
	size := int64(m.info.BlockSize)
	for _, r := range ranges {
		r = m.thin.limits.Shrink(r)
		maps.DeleteFunc(m.blocks, func(n int64, _ []byte) bool { return n*size >= r.Offset && n*size < r.Offset+r.Length })
	}
	return nil
}

// UnmapLimits queries the wrapped LUN, without calling the hook.
func (f *Faulty) UnmapLimits(ctx context.Context) (UnmapLimits, error) {
	return UnmapLimitsOf(ctx, f.lun)
}

// Unmap unmaps, and calls the hook with OpUnmap.
func (f *Faulty) Unmap(ctx context.Context, ranges []Range) error {
	op := Op{Kind: OpUnmap}
	if len(ranges) > 0 {
		op.Off, op.Len = ranges[0].Offset, int(ranges[0].Length)
	}
	return f.around(ctx, op, func() error { return Unmap(ctx, f.lun, ranges) })
}
