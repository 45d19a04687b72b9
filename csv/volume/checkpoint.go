package volume

import (
	"context"
	"fmt"
)

// NeedCheckpoint reports whether the journal is more than half full.
func (v *Volume) NeedCheckpoint() bool { return v.log.used > uint64(v.label.Journal)/2 }

// Checkpoint writes the changed leaves and a root, and empties the journal. On success, all state in memory
// is durable, including pending operations. No journal write may be in progress. After an error the volume
// must be closed.
func (v *Volume) Checkpoint(ctx context.Context) error { return v.checkpoint(ctx, false) }

// Close writes a final checkpoint, after which nothing is written. The next Open then has no journal to
// replay.
func (v *Volume) Close(ctx context.Context) error { return v.checkpoint(ctx, true) }

func (v *Volume) checkpoint(ctx context.Context, last bool) error {
	v.endOp()
	session := v.session()
	r := root{gen: v.gen + 1, epoch: v.epoch, logPos: v.log.pos, logSeq: v.log.seq, closed: last}
	old := append([]uint64(nil), v.tree.dropped...)
	old = append(old, v.index...)
	for _, l := range v.tree.leaves {
		if !l.dirty {
			continue
		}
		if l.block != 0 {
			old = append(old, l.block)
		}
		if err := v.writeLeaf(ctx, l, r.gen); err != nil {
			return err
		}
	}
	if err := v.writeIndex(ctx, &r); err != nil {
		return err
	}
	if err := v.dev.Flush(ctx); err != nil {
		return fmt.Errorf("checkpoint %d: %w", r.gen, err)
	}
	for _, at := range v.label.rootOffsets(r.gen % 2) {
		if err := v.dev.WriteAt(ctx, r.encode(v.label.UUID), at); err != nil {
			return fmt.Errorf("checkpoint %d: root: %w", r.gen, err)
		}
	}
	if err := v.dev.Flush(ctx); err != nil {
		return fmt.Errorf("checkpoint %d: root: %w", r.gen, err)
	}
	if v.session() != session {
		return fmt.Errorf("checkpoint %d: %w", r.gen, errSession)
	}
	for _, l := range v.tree.leaves {
		l.dirty = false
	}
	v.gen, v.index, v.tree.dropped = r.gen, r.index, nil
	v.log.used = 0
	for _, b := range old {
		v.space.release(run{b, 1})
	}
	v.dropPending()
	return nil
}

func (v *Volume) writeLeaf(ctx context.Context, l *leaf, gen uint64) error {
	place, err := v.space.alloc(1, 0)
	if err != nil {
		return fmt.Errorf("checkpoint %d: no space for metadata: %w", gen, err)
	}
	b := seal(header{kind: kindLeaf, volume: v.label.UUID, a: gen, b: place.block}, l.encode())
	if err := v.dev.WriteAt(ctx, b, int64(place.block)*BlockSize); err != nil {
		return fmt.Errorf("checkpoint %d: leaf: %w", gen, err)
	}
	l.block, l.gen = place.block, gen
	return nil
}

// writeIndex writes the list of leaves into as many blocks as it needs.
func (v *Volume) writeIndex(ctx context.Context, r *root) error {
	var body []byte
	flush := func() error {
		place, err := v.space.alloc(1, 0)
		if err != nil {
			return fmt.Errorf("checkpoint %d: no space for metadata: %w", r.gen, err)
		}
		if len(r.index) == maxIndexBlocks {
			return fmt.Errorf("checkpoint %d: there is more metadata than the format supports", r.gen)
		}
		b := seal(header{kind: kindIndex, volume: v.label.UUID, a: r.gen, b: place.block}, body)
		if err := v.dev.WriteAt(ctx, b, int64(place.block)*BlockSize); err != nil {
			return fmt.Errorf("checkpoint %d: index: %w", r.gen, err)
		}
		r.index = append(r.index, place.block)
		body = nil
		return nil
	}
	for _, l := range v.tree.leaves {
		e := putU64(putU64(putString(nil, l.low), l.block), l.gen)
		if len(body)+len(e) > leafLimit {
			if err := flush(); err != nil {
				return err
			}
		}
		body = append(body, e...)
	}
	return flush()
}
