package volume

import (
	"context"
	"fmt"
	"slices"
)

// Snapshot is a checkpoint in progress: the metadata as of one moment, and the blocks that it is written to.
type Snapshot struct {
	label  Label
	root   root
	leaves []placedLeaf
	// index has the content of each of the root's index blocks.
	index [][]byte
	// replaced are the blocks that only the previous root needs.
	replaced []uint64
	// journalBytes is the part of the journal that only the previous root needs.
	journalBytes uint64
}

type placedLeaf struct {
	items
	block uint64
}

// NeedCheckpoint reports whether the journal is more than half full.
func (v *Volume) NeedCheckpoint() bool { return v.log.used > uint64(v.label.Journal)/2 }

// Checkpoint writes the changed leaves and a root, and empties the journal. On success, all state in memory
// is durable, including pending operations. No journal write and no other checkpoint may be in progress.
// After an error the volume must be closed.
func (v *Volume) Checkpoint(ctx context.Context) error { return v.checkpoint(ctx, false) }

// Close writes a final checkpoint, after which nothing is written. The next Open then has no journal to
// replay.
func (v *Volume) Close(ctx context.Context) error { return v.checkpoint(ctx, true) }

func (v *Volume) checkpoint(ctx context.Context, last bool) error {
	v.endOp()
	s, err := v.snapshot()
	if err != nil {
		return err
	}
	s.root.closed = last
	if err := v.WriteCheckpoint(ctx, s); err != nil {
		return err
	}
	v.EndCheckpoint(s)
	v.dropPending()
	return nil
}

// BeginCheckpoint starts a checkpoint during which the volume is changed and its journal is written as usual.
// It does no I/O: pass the result to WriteCheckpoint, and then to EndCheckpoint. No other checkpoint, Check
// or Extend may run in between. After an error the volume must be closed.
//
// No operation may be pending. It would be both in the checkpoint and in later records, and a replay that
// ended among those would undo a part of the checkpoint.
func (v *Volume) BeginCheckpoint() (*Snapshot, error) {
	if v.Pending() {
		panic("volume: a checkpoint begins while operations are pending")
	}
	return v.snapshot()
}

// snapshot assigns new blocks to the changed leaves and to the index.
func (v *Volume) snapshot() (*Snapshot, error) {
	s := &Snapshot{
		label: v.label, root: root{gen: v.gen + 1, epoch: v.epoch, logPos: v.log.pos, logSeq: v.log.seq},
		replaced: slices.Concat(v.tree.dropped, v.index), journalBytes: v.log.used,
	}
	v.tree.dropped = nil
	for _, l := range v.tree.leaves {
		if !l.dirty {
			continue
		}
		block, err := v.allocMetadata(s)
		if err != nil {
			return nil, err
		}
		if l.block != 0 {
			s.replaced = append(s.replaced, l.block)
		}
		l.block = block
		l.gen = s.root.gen
		l.dirty = false
		s.leaves = append(s.leaves, placedLeaf{l.snapshot(), block})
	}
	s.index = v.tree.encodeIndex()
	v.replacedBlocks = uint64(len(s.replaced))
	return s, v.placeIndex(s)
}

func (v *Volume) allocMetadata(s *Snapshot) (uint64, error) {
	place, err := v.space.alloc(1, 0)
	if err != nil {
		return 0, fmt.Errorf("checkpoint %d: no space for metadata: %w", s.root.gen, err)
	}
	return place.block, nil
}

// encodeIndex returns the list of leaves, in as many blocks as it needs.
func (t *tree) encodeIndex() [][]byte {
	var blocks [][]byte
	var body, entry []byte
	for _, l := range t.leaves {
		entry = putU64(putU64(putString(entry[:0], l.low), l.block), l.gen)
		if len(body)+len(entry) > leafLimit {
			blocks, body = append(blocks, body), nil
		}
		body = append(body, entry...)
	}
	return append(blocks, body)
}

func (v *Volume) placeIndex(s *Snapshot) error {
	if len(s.index) > maxIndexBlocks {
		return fmt.Errorf("checkpoint %d: there is more metadata than the format supports", s.root.gen)
	}
	for range s.index {
		block, err := v.allocMetadata(s)
		if err != nil {
			return err
		}
		s.root.index = append(s.root.index, block)
	}
	return nil
}

// WriteCheckpoint makes a snapshot durable. It touches no memory that other methods change. After an error
// the volume must be closed.
func (v *Volume) WriteCheckpoint(ctx context.Context, s *Snapshot) error {
	session, gen := v.session(), s.root.gen
	write := func(kind uint32, block uint64, body []byte) error {
		return v.dev.WriteAt(ctx, seal(header{kind: kind, volume: s.label.UUID, a: gen, b: block}, body), int64(block)*BlockSize)
	}
	err := v.forLeaves(len(s.leaves), func(i int, buf []byte) error {
		l := s.leaves[i]
		s.leaves[i] = placedLeaf{} // the leaf may have moved to other memory since
		return write(kindLeaf, l.block, l.appendEncoded(buf[:0]))
	})
	if err != nil {
		return fmt.Errorf("checkpoint %d: leaf: %w", gen, err)
	}
	for i, block := range s.root.index {
		if err := write(kindIndex, block, s.index[i]); err != nil {
			return fmt.Errorf("checkpoint %d: index: %w", gen, err)
		}
	}
	if err := v.flushSession(ctx, session); err != nil {
		return fmt.Errorf("checkpoint %d: %w", gen, err)
	}
	for _, at := range s.label.rootOffsets(gen % 2) {
		if err := v.dev.WriteAt(ctx, s.root.encode(s.label.UUID), at); err != nil {
			return fmt.Errorf("checkpoint %d: root: %w", gen, err)
		}
	}
	if err := v.flushSession(ctx, session); err != nil {
		return fmt.Errorf("checkpoint %d: root: %w", gen, err)
	}
	return nil
}

// EndCheckpoint records that a snapshot is durable, so that the blocks and the part of the journal that it
// replaces can be reused.
func (v *Volume) EndCheckpoint(s *Snapshot) {
	v.gen = s.root.gen
	v.index = s.root.index
	v.replacedBlocks = 0
	v.log.used -= s.journalBytes
	for _, b := range s.replaced {
		v.space.release(run{b, 1})
	}
}

// renewRoot writes a root with this volume's epoch that names the same leaves and the same journal records
// as the root that was loaded. The index is written again, because it has the generation of its root.
func (v *Volume) renewRoot(ctx context.Context, loaded loadedRoot) error {
	// A record that was replayed may be only in the LUN's cache, and the index may go to blocks that it freed.
	if err := v.dev.Flush(ctx); err != nil {
		return fmt.Errorf("flush the journal: %w", err)
	}
	s := &Snapshot{
		label: v.label, root: root{gen: v.gen + 1, epoch: v.epoch, logPos: loaded.logPos, logSeq: loaded.logSeq},
		index: loaded.indexContent, replaced: v.index,
	}
	if err := v.placeIndex(s); err != nil {
		return err
	}
	if err := v.WriteCheckpoint(ctx, s); err != nil {
		return err
	}
	v.EndCheckpoint(s)
	return nil
}
