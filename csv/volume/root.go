package volume

import (
	"context"
	"fmt"
)

const (
	maxIndexBlocks = 300
	// maxLeaves limits how many leaves are read if the index is damaged.
	maxLeaves = 4 << 20
)

// root is the result of a checkpoint: the location of the tree, and the position at which the journal
// continues.
type root struct {
	gen, epoch uint64
	// logPos and logSeq are the place and number of the first record that is
	// not in the tree.
	logPos, logSeq uint64
	index          []uint64
	// closed means that no record was written after this root, because the writer closed the volume. A root
	// without this byte is not closed.
	closed bool
}

func (r root) encode(id UUID) []byte {
	b := putU64(nil, r.epoch)
	b = putU64(b, r.logPos)
	b = putU64(b, r.logSeq)
	b = putU32(b, uint32(len(r.index)))
	for _, i := range r.index {
		b = putU64(b, i)
	}
	if r.closed {
		b = append(b, 1)
	}
	return seal(header{kind: kindRoot, volume: id, a: r.gen}, b)
}

func decodeRoot(buf []byte, l Label) (root, error) {
	h, body, err := unseal(buf)
	if err != nil {
		return root{}, err
	}
	d := &decoder{b: body}
	r := root{gen: h.a, epoch: d.u64(), logPos: d.u64(), logSeq: d.u64()}
	n := d.u32()
	if h.kind != kindRoot || h.volume != l.UUID || n > maxIndexBlocks {
		return root{}, errCorrupt
	}
	for range n {
		r.index = append(r.index, d.u64())
	}
	if len(d.b) > 0 {
		r.closed = d.u8() == 1
	}
	if d.err != nil || r.logPos > uint64(l.Journal) || r.logPos%metaAlign != 0 {
		return root{}, errCorrupt
	}
	return r, nil
}

// readRoot finds the newest root among the two slots and their copies. A closed root is trusted to be closed
// only if all four are readable, because an unreadable one might be newer.
func (v *Volume) readRoot(ctx context.Context) (root, error) {
	var best root
	found, whole := false, true
	buf := make([]byte, metaAlign)
	for slot := range uint64(2) {
		for _, at := range v.label.rootOffsets(slot) {
			if err := v.dev.ReadAt(ctx, buf, at); err != nil {
				return root{}, fmt.Errorf("read root slot %d: %w", slot, err)
			}
			r, err := decodeRoot(buf, v.label)
			whole = whole && err == nil
			if err == nil && (!found || r.gen > best.gen) {
				best, found = r, true
			}
		}
	}
	if !found {
		return root{}, fmt.Errorf("none of the four copies of the root is readable: %w", errCorrupt)
	}
	best.closed = best.closed && whole
	return best, nil
}

// readTree loads all leaves that the root's index names, and returns the content of the index blocks.
func (v *Volume) readTree(ctx context.Context, r root) ([][]byte, error) {
	index, leaves, err := v.readIndex(ctx, r)
	if err != nil {
		return nil, err
	}
	if len(leaves) == 0 || leaves[0].low != "" {
		return nil, fmt.Errorf("root %d has no first leaf: %w", r.gen, errCorrupt)
	}
	if err := v.forLeaves(len(leaves), func(i int, buf []byte) error { return v.readLeaf(ctx, buf, leaves[i]) }); err != nil {
		return nil, err
	}
	for i, l := range leaves[1:] {
		prev := leaves[i]
		if n := len(prev.offsets); l.low <= prev.low || n > 0 && string(prev.key(n-1)) >= l.low {
			return nil, fmt.Errorf("leaf in block %d is out of order: %w", l.block, errCorrupt)
		}
	}
	v.gen = r.gen
	v.index = r.index
	v.tree = &tree{leaves: leaves}
	return index, nil
}

// readIndex returns the content of the root's index blocks, and the leaves that they name, without items.
func (v *Volume) readIndex(ctx context.Context, r root) (index [][]byte, leaves []*leaf, err error) {
	for n, block := range r.index {
		h, body, err := v.readBlock(ctx, make([]byte, BlockSize), block)
		if err != nil || h.kind != kindIndex || h.a != r.gen {
			return nil, nil, fmt.Errorf("index block %d of root %d: %w", n, r.gen, orCorrupt(err))
		}
		d := &decoder{b: body}
		for len(d.b) > 0 && d.err == nil {
			leaves = append(leaves, &leaf{low: string(d.bytes()), block: d.u64(), gen: d.u64()})
		}
		if d.err != nil {
			return nil, nil, fmt.Errorf("index block %d of root %d: %w", n, r.gen, d.err)
		}
		if len(leaves) > maxLeaves {
			return nil, nil, fmt.Errorf("more than %d leaves: %w", maxLeaves, errCorrupt)
		}
		index = append(index, body)
	}
	return index, leaves, nil
}

// readLeaf reads the items of a leaf that the index names.
func (v *Volume) readLeaf(ctx context.Context, buf []byte, l *leaf) error {
	h, body, err := v.readBlock(ctx, buf, l.block)
	if err != nil || h.kind != kindLeaf || h.a != l.gen {
		return fmt.Errorf("leaf in block %d: %w", l.block, orCorrupt(err))
	}
	if err := l.decode(body); err != nil {
		return fmt.Errorf("leaf in block %d: %w", l.block, err)
	}
	return nil
}

// readBlock reads one metadata block, and checks that it belongs to this volume and this location.
func (v *Volume) readBlock(ctx context.Context, buf []byte, block uint64) (header, []byte, error) {
	if block == 0 || block >= v.space.total {
		return header{}, nil, errCorrupt
	}
	if err := v.dev.ReadAt(ctx, buf, int64(block)*BlockSize); err != nil {
		return header{}, nil, err
	}
	h, body, err := unseal(buf)
	if err == nil && (h.volume != v.label.UUID || h.b != block) {
		err = errCorrupt
	}
	return h, body, err
}

func orCorrupt(err error) error {
	if err == nil {
		return errCorrupt
	}
	return err
}
