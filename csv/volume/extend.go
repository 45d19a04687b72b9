package volume

import (
	"context"
	"errors"
	"fmt"

	"quorate/host/disk"
)

// ErrNotGrown means that a LUN is not larger than its volume.
var ErrNotGrown = errors.New("the LUN has not grown")

// Larger rereads the LUN's size and returns the size in bytes to which the volume can be extended. It returns
// ErrNotGrown unless that is at least 1 MiB more than the current size. It writes nothing.
func (v *Volume) Larger(ctx context.Context) (int64, error) {
	info, err := disk.Rescan(ctx, v.dev)
	if err != nil {
		return 0, fmt.Errorf("extend volume %q: %w", v.label.Name, err)
	}
	size := info.Size / BlockSize * BlockSize
	switch {
	case size < v.label.Size+reserve: // the two tails would overlap
		return 0, fmt.Errorf("extend volume %q: %w: it has %d bytes, the volume %d", v.label.Name, ErrNotGrown, info.Size, v.label.Size)
	case size > MaxLargeSize:
		return 0, fmt.Errorf("extend volume %q: the LUN has %d bytes, but a volume can have at most %d (64 TiB): make the LUN smaller",
			v.label.Name, info.Size, int64(MaxLargeSize))
	}
	return size, nil
}

// Extend grows the volume to the size that Larger returned. It first writes the copies of the label and roots
// at the new end, and then the label at the start of the LUN. Until that last write, the volume keeps its old
// size, and no block in use is touched. A volume that outgrows version 1 is upgraded first. No journal write
// or checkpoint may be in progress. After an error the volume must be abandoned: only the next Open can tell
// which of the two sizes it has.
func (v *Volume) Extend(ctx context.Context, size int64) error {
	if size < v.label.Size+reserve || size > MaxLargeSize || size%BlockSize != 0 {
		panic(fmt.Sprintf("volume: extend %d bytes to %d", v.label.Size, size))
	}
	if NeedsLarge(size) {
		if err := v.Upgrade(ctx); err != nil {
			return err
		}
	}
	old, next := v.label, v.label
	next.Size = size
	session := v.session()
	fail := func(err error) error { return fmt.Errorf("extend volume %q: %w", old.Name, err) }
	for slot := range uint64(2) {
		raw, err := v.rawRoot(ctx, slot)
		if err != nil {
			return fail(err)
		}
		if err := v.dev.WriteAt(ctx, raw, next.rootOffsets(slot)[1]); err != nil {
			return fail(err)
		}
	}
	if err := v.writeLabelInOrder(ctx, session, next, []int64{tailOffset(next.Size), 0, spareLabel}); err != nil {
		return fail(err)
	}
	v.label = next
	v.space.extend(old, next)
	return nil
}

// rawRoot returns the bytes of a root slot on the LUN, or zeros if the slot holds no valid root.
func (v *Volume) rawRoot(ctx context.Context, slot uint64) ([]byte, error) {
	best, gen := make([]byte, metaAlign), uint64(0)
	for _, at := range v.label.rootOffsets(slot) {
		buf := make([]byte, metaAlign)
		if err := v.dev.ReadAt(ctx, buf, at); err != nil {
			return nil, fmt.Errorf("read root slot %d: %w", slot, err)
		}
		if r, err := decodeRoot(buf, v.label); err == nil && r.gen > gen {
			best, gen = buf, r.gen
		}
	}
	return best, nil
}

// extend adds the blocks between the old and new sizes, and those of the old tail copies, to the free space.
func (s *space) extend(old, next Label) {
	total := uint64(next.Size / BlockSize)
	s.bits = append(s.bits, make([]uint64, (total+63)/64-uint64(len(s.bits)))...)
	s.free += total - s.total
	s.total = total
	was, is := uint64(tailOffset(old.Size)/BlockSize), uint64(tailOffset(next.Size)/BlockSize)
	s.release(run{was, uint64(old.Size/BlockSize) - was})
	s.mustTake(run{is, total - is})
	s.hint = was
}
