package volume

import (
	"context"
	"fmt"
)

// Operations within a record.
const (
	opPut byte = 1
	opDel byte = 2
)

// journal is the write position in the journal.
type journal struct {
	pos  uint64 // byte within the journal's area
	seq  uint64 // number of the next record
	used uint64 // bytes since the last checkpoint
}

// Batch is one journal record: a group of operations that becomes durable atomically.
type Batch struct {
	writes  []placed
	freed   []run
	ordered bool
}

type placed struct {
	at  int64
	buf []byte
}

// maxRecord is the largest content of a record, in bytes.
func (v *Volume) maxRecord() int { return int(v.label.Journal/4) - headerSize }

// Pending reports whether there are changes that are not in a journal record yet.
func (v *Volume) Pending() bool { v.endOp(); return len(v.marks) > 0 }

// JournalFull reports whether the next record might overwrite one that the last root needs. That is never so
// unless NeedCheckpoint is true.
func (v *Volume) JournalFull() bool {
	size := uint64(v.label.Journal)
	need := uint64(alignUp(headerSize+min(len(v.txn), v.maxRecord()), metaAlign))
	if v.log.pos+need > size {
		need += size - v.log.pos
	}
	return v.log.used+need > size
}

// Take builds a record from the pending operations, oldest first, or returns nil if there are none. Check
// JournalFull first. Each batch must be written and passed to Done before the next is taken.
func (v *Volume) Take() *Batch {
	v.endOp()
	if len(v.marks) == 0 {
		return nil
	}
	n := 0
	for n < len(v.marks) && v.marks[n] <= v.maxRecord() {
		n++
	}
	if n == 0 {
		panic(fmt.Sprintf("volume: an operation of %d bytes does not fit a record of %d", v.marks[0], v.maxRecord()))
	}
	cut := v.marks[n-1]
	b := &Batch{ordered: v.ordered}
	rec := seal(header{kind: kindRecord, volume: v.label.UUID, a: v.epoch, b: v.log.seq}, v.txn[:cut])
	size := uint64(v.label.Journal)
	if v.log.pos+uint64(len(rec)) > size {
		if v.log.pos < size {
			wrap := seal(header{kind: kindWrap, volume: v.label.UUID, a: v.epoch, b: v.log.seq}, nil)
			b.writes = append(b.writes, placed{reserve + int64(v.log.pos), wrap})
			v.log.used += size - v.log.pos
			v.log.seq++
			rec = seal(header{kind: kindRecord, volume: v.label.UUID, a: v.epoch, b: v.log.seq}, v.txn[:cut])
		}
		v.log.pos = 0
	}
	b.writes = append(b.writes, placed{reserve + int64(v.log.pos), rec})
	v.log.pos += uint64(len(rec))
	v.log.used += uint64(len(rec))
	v.log.seq++
	v.txn = append([]byte(nil), v.txn[cut:]...)
	v.marks = v.marks[n:]
	for i := range v.marks {
		v.marks[i] -= cut
	}
	if len(v.txn) == 0 { // otherwise some of the blocks are freed by operations that are not in this record
		b.freed, v.freed = v.freed, nil
		v.ordered = false
	}
	return b
}

// Write makes a batch durable, after first flushing the data that the batch exposes. A record that survived a
// power loss without that data would expose the LUN's old contents, such as a deleted file or another
// cluster's data. Write touches no memory that other methods use. After an error it may be retried, but only
// with the same batch.
func (v *Volume) Write(ctx context.Context, b *Batch) error {
	session := v.session()
	if b.ordered {
		if err := v.dev.Flush(ctx); err != nil {
			return fmt.Errorf("write data before the journal of volume %q: %w", v.label.Name, err)
		}
	}
	for _, w := range b.writes {
		if err := v.dev.WriteAt(ctx, w.buf, w.at); err != nil {
			return fmt.Errorf("write the journal of volume %q: %w", v.label.Name, err)
		}
	}
	if err := v.flushSession(ctx, session); err != nil {
		return fmt.Errorf("write the journal of volume %q: %w", v.label.Name, err)
	}
	return nil
}

// Done records that a batch is durable, so that the space that it freed can be reused.
func (v *Volume) Done(b *Batch) {
	for _, r := range b.freed {
		v.space.release(r)
	}
}

// Sync makes all changes in memory durable. It is for callers that run one operation at a time.
func (v *Volume) Sync(ctx context.Context) error {
	for v.Pending() {
		if v.NeedCheckpoint() {
			return v.Checkpoint(ctx)
		}
		b := v.Take()
		if err := v.Write(ctx, b); err != nil {
			return err
		}
		v.Done(b)
	}
	return nil
}
