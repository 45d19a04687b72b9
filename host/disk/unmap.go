package disk

import (
	"context"
	"errors"
	"fmt"
	"math"
)

// Range is a part of a device, in bytes.
type Range struct{ Offset, Length int64 }

// UnmapLimits describe how a thinly provisioned LUN takes space back. Sizes are in bytes, and are multiples
// of the LUN's block size.
type UnmapLimits struct {
	// MaxBytes and MaxRanges limit one command. Both are positive.
	MaxBytes  int64
	MaxRanges int
	// The LUN frees only whole granules of Granularity bytes, the first of which begins at Alignment.
	// Alignment is less than Granularity.
	Granularity, Alignment int64
}

// floor returns the start of the granule that contains off. It is negative before the first granule.
func (l UnmapLimits) floor(off int64) int64 {
	return off - (off+l.Granularity-l.Alignment)%l.Granularity
}

// Shrink returns the whole granules within r. The length is 0 if there are none.
func (l UnmapLimits) Shrink(r Range) Range {
	from, to := l.floor(r.Offset+l.Granularity-1), l.floor(r.Offset+r.Length)
	return Range{Offset: from, Length: max(0, to-from)}
}

// Widen returns the granules that overlap r. The result may extend past the end of the device.
func (l UnmapLimits) Widen(r Range) Range {
	from, to := max(0, l.floor(r.Offset)), l.floor(r.Offset+r.Length+l.Granularity-1)
	return Range{Offset: from, Length: to - from}
}

// Commands divides ranges of whole granules among as many commands as the limits require. A granule is
// split only if it exceeds MaxBytes.
func (l UnmapLimits) Commands(ranges []Range) [][]Range {
	limit := l.MaxBytes
	if limit >= l.Granularity {
		limit -= limit % l.Granularity
	}
	var commands [][]Range
	var left int64 // bytes that the last command can still take
	for _, r := range ranges {
		for r.Length > 0 {
			if left == 0 || len(commands[len(commands)-1]) == l.MaxRanges {
				commands, left = append(commands, nil), limit
			}
			n, last := min(r.Length, left), &commands[len(commands)-1]
			*last = append(*last, Range{Offset: r.Offset, Length: n})
			r.Offset = r.Offset + n
			r.Length = r.Length - n
			left = left - n
		}
	}
	return commands
}

// Unmapper is a Device that may be able to return space to a thinly provisioned SAN.
type Unmapper interface {
	// UnmapLimits queries the LUN. The error wraps ErrUnsupported, and says why, if the LUN cannot take space
	// back.
	UnmapLimits(ctx context.Context) (UnmapLimits, error)
	// Unmap sends one command, so the ranges must be within the limits. Their contents are undefined
	// afterwards. Without ranges, the command is sent and changes nothing. Like a write, an Unmap that got no
	// response may still take effect. Some targets execute it even for a node whose key was removed.
	Unmap(ctx context.Context, ranges []Range) error
}

var errNoUnmapper = fmt.Errorf("only SCSI LUNs can take freed space back: %w", ErrUnsupported)

// UnmapLimitsOf returns the limits of an Unmapper. For other devices the error wraps ErrUnsupported.
func UnmapLimitsOf(ctx context.Context, dev Device) (UnmapLimits, error) {
	if u, ok := dev.(Unmapper); ok {
		return u.UnmapLimits(ctx)
	}
	return UnmapLimits{}, errNoUnmapper
}

// Unmap sends one command to an Unmapper. For other devices the error wraps ErrUnsupported.
func Unmap(ctx context.Context, dev Device, ranges []Range) error {
	if u, ok := dev.(Unmapper); ok {
		return u.Unmap(ctx, ranges)
	}
	return errNoUnmapper
}

var _ Unmapper = (*Guard)(nil)

// UnmapLimits queries the LUN, whether the gate is open or not.
func (g *Guard) UnmapLimits(ctx context.Context) (limits UnmapLimits, err error) {
	for range guardTries {
		if err = g.checkNotClosed(); err != nil {
			break
		}
		if limits, err = UnmapLimitsOf(ctx, g.lun); !g.handleAttention(err) {
			break
		}
	}
	return limits, err
}

// Unmap passes the gate like WriteAt.
func (g *Guard) Unmap(ctx context.Context, ranges []Range) error {
	return g.pass(ctx, func(ctx context.Context) error { return Unmap(ctx, g.lun, ranges) }, true)
}

// ErrHolder means that this node holds the LUN's reservation, which would end if it removed its key.
var ErrHolder = errors.New("this node holds the reservation")

// RefusesUnmapWithoutKey tests whether the target rejects an UNMAP of a node whose key was removed. It
// unregisters this node, sends an UNMAP without ranges, and registers the same key again. The caller sends no
// write meanwhile. The holder of the reservation cannot run the test (ErrHolder).
func (g *Guard) RefusesUnmapWithoutKey(ctx context.Context) (bool, error) {
	if _, err := g.enter(ctx); err != nil {
		return false, err
	}
	select {
	case <-g.verifying:
		defer func() { g.verifying <- struct{}{} }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	g.mu.Lock()
	g.open = false // the commands below may consume unit attentions
	key, session := g.key, g.session
	g.mu.Unlock()
	// An abandoned command could remove the key after it was registered again.
	ctx = context.WithoutCancel(ctx)
	bound := OnSession(ctx, session)
	switch r, err := readReservations(bound, g.lun); {
	case err != nil:
		return false, err
	case !r.Has(key):
		return false, fmt.Errorf("%w: key %s is not registered on %s", ErrFenced, key, g.Info().URL)
	case r.Type == 0 || r.Holder == key:
		return false, ErrHolder
	}
	// If the path is lost before the key is back, verifyOnce must not mistake that for a fence. As after a
	// restart of the target, the permit then decides.
	g.mu.Lock()
	g.generation = math.MaxUint32
	g.mu.Unlock()
	if err := g.reserve(bound, ReserveOut{Action: Register, Key: key}); err != nil {
		return false, fmt.Errorf("unregister key %s from %s: %w", key, g.Info().URL, err)
	}
	var result error
	for range fenceAttentions {
		if result = Unmap(bound, g.lun, nil); !attentionOnSession(bound, g.lun, result) {
			break
		}
	}
	if _, err := g.verify(ctx); err != nil {
		return false, fmt.Errorf("register key %s on %s again: %w", key, g.Info().URL, err)
	}
	if errors.Is(result, ErrConflict) {
		return true, nil
	}
	return false, result
}
