package disk

import (
	"context"
	"fmt"
)

// Forcer is a Device that can bypass a volatile write cache, for SAN validation. The cluster itself flushes
// instead, which every target supports.
type Forcer interface {
	// WriteForced is WriteAt, but the data is durable when it returns nil.
	WriteForced(ctx context.Context, p []byte, off int64) error
}

// WriteForced writes p at off with FUA. The error wraps ErrUnsupported for a device that has no such
// write.
func WriteForced(ctx context.Context, dev Device, p []byte, off int64) error {
	f, ok := dev.(Forcer)
	if !ok {
		return fmt.Errorf("write to %s with FUA: %w", dev.Info().URL, ErrUnsupported)
	}
	return f.WriteForced(ctx, p, off)
}

// WriteForced is refused as an invalid field of the command (24/00), if the target has no FUA.
func (h *handle) WriteForced(ctx context.Context, p []byte, off int64) error {
	h.m.mu.Lock()
	fua := h.m.caps.FUA
	h.m.mu.Unlock()
	if !fua {
		return &SenseError{Key: 5, ASC: 0x24}
	}
	return h.WriteAt(ctx, p, off)
}
