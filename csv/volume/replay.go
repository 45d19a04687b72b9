package volume

import (
	"context"
	"fmt"
	"slices"
)

// replay applies the records that follow the root.
func (v *Volume) replay(ctx context.Context, r root, epoch uint64) error {
	v.log = journal{pos: r.logPos, seq: r.logSeq}
	if r.closed {
		return nil
	}
	size := uint64(v.label.Journal)
	journal := &journalReader{v: v}
	for v.log.used < size {
		if v.log.pos >= size {
			v.log.pos = 0
		}
		h, body, n, err := v.readRecord(ctx, journal)
		if err != nil {
			return err
		}
		if n == 0 {
			return v.checkTail(ctx)
		}
		if h.a > epoch {
			return fmt.Errorf("%w: record %d has epoch %d, but %d was requested", ErrSuperseded, h.b, h.a, epoch)
		}
		if h.kind == kindWrap {
			v.log.used += size - v.log.pos
			v.log.pos = 0
		} else {
			if err := v.applyRecord(body); err != nil {
				return fmt.Errorf("record %d of the journal: %w", h.b, err)
			}
			v.log.pos += n
			v.log.used += n
		}
		v.log.seq++
	}
	return nil
}

// journalReadAhead is the least that is read of the journal at once, in bytes. A full journal has thousands
// of records, and a read of each would add a round trip to a takeover.
const journalReadAhead = 1 << 20

// journalReader caches the part of the journal that was read last.
type journalReader struct {
	v    *Volume
	from uint64
	buf  []byte
}

// read returns n bytes from position pos of the journal. They are valid until the next call.
func (r *journalReader) read(ctx context.Context, pos, n uint64) ([]byte, error) {
	if pos < r.from || pos+n > r.from+uint64(len(r.buf)) {
		length := int(min(max(n, journalReadAhead), uint64(r.v.label.Journal)-pos))
		r.from, r.buf = pos, slices.Grow(r.buf[:0], length)[:length]
		if err := r.v.dev.ReadAt(ctx, r.buf, reserve+int64(pos)); err != nil {
			return nil, fmt.Errorf("read the journal: %w", err)
		}
	}
	return r.buf[pos-r.from:][:n], nil
}

// readRecord reads the record at the journal's position; n is 0 at the end of the journal.
func (v *Volume) readRecord(ctx context.Context, journal *journalReader) (h header, body []byte, n uint64, err error) {
	buf, err := journal.read(ctx, v.log.pos, metaAlign)
	if err != nil {
		return h, nil, 0, err
	}
	h, ok := unsealHeader(buf)
	if !ok || h.volume != v.label.UUID || h.b != v.log.seq || int(h.length) > v.maxRecord() ||
		(h.kind != kindRecord && h.kind != kindWrap) {
		return h, nil, 0, nil
	}
	n = uint64(alignUp(headerSize+int(h.length), metaAlign))
	if v.log.pos+n > uint64(v.label.Journal) {
		return h, nil, 0, nil
	}
	if buf, err = journal.read(ctx, v.log.pos, n); err != nil {
		return h, nil, 0, err
	}
	h, body, err = unseal(buf)
	if err != nil {
		return h, nil, 0, nil // a torn record, which was never acknowledged
	}
	return h, body, n, nil
}

// checkTail verifies that the journal ends where replay stopped. Records are written sequentially, so only
// the last one can be torn. A later record means that an acknowledged record is damaged.
func (v *Volume) checkTail(ctx context.Context) error {
	const step = 1 << 20
	size := uint64(v.label.Journal)
	reach := min(v.log.pos+uint64(v.maxRecord())+2*headerSize+metaAlign, size)
	buf := make([]byte, step)
	for from := v.log.pos; from < reach; from += step {
		b := buf[:min(step, size-from)]
		if err := v.dev.ReadAt(ctx, b, reserve+int64(from)); err != nil {
			return fmt.Errorf("read the journal: %w", err)
		}
		for at := 0; at < len(b); at += metaAlign {
			h, ok := unsealHeader(b[at:])
			if ok && h.volume == v.label.UUID && h.b > v.log.seq && (h.kind == kindRecord || h.kind == kindWrap) {
				return fmt.Errorf("record %d of the journal is damaged, but record %d follows it: %w", v.log.seq, h.b, errCorrupt)
			}
		}
	}
	return nil
}

func (v *Volume) applyRecord(body []byte) error {
	d := &decoder{b: body}
	for len(d.b) > 0 {
		op := d.u8()
		key := string(d.bytes())
		switch {
		case d.err != nil:
		case op == opPut:
			v.tree.put(key, d.bytes())
		case op == opDel:
			v.tree.del(key)
		default:
			d.err = errCorrupt
		}
		if d.err != nil {
			return d.err
		}
	}
	return nil
}
