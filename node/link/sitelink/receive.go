package sitelink

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"quorate/node/link/sitelink/sitepb"
	"quorate/protection"
)

const (
	// maxDisks limits the disks of a restore point, and maxExtents their total number of extents.
	maxDisks   = 32
	maxExtents = 8 << 20
	// sumsAhead is the number of chunks for which the receiver sends checksums in advance. It saturates a 5
	// Gbit/s link with a round trip of 50 ms.
	sumsAhead = 32
)

// Receiving is the receiving side of a Sending, after its Offer.
type Receiving struct {
	Conn *Conn
	// Similar returns a local earlier copy of a disk, or nil. Matching blocks are not sent. Its contents need
	// not be correct or stable.
	Similar func(disk string) io.ReaderAt
}

// Source implements protection.Source: the sender takes its snapshot now.
func (r Receiving) Source(_ context.Context, base protection.Base) (protection.Snapshot, error) {
	if err := r.Conn.Write(&sitepb.Answer{Base: &sitepb.Base{Mark: base.Mark, Sizes: base.Sizes}}); err != nil {
		return nil, err
	}
	m := &sitepb.Moment{}
	if err := r.Conn.Read(m, stall); err != nil {
		return nil, fmt.Errorf("no snapshot arrives: %w", err)
	}
	if len(m.Disks) > maxDisks {
		return nil, fmt.Errorf("the snapshot has %d disks; at most %d are allowed", len(m.Disks), maxDisks)
	}
	s := &snapshot{done: make(chan struct{}), moment: protection.Moment{
		Time: time.UnixMilli(m.AtMs), Consistency: protection.Consistency(m.Consistency), Warning: m.Warning, Mark: m.Mark, Files: m.Files,
	}}
	left := maxExtents
	for _, d := range m.Disks {
		if d.Size <= 0 || d.Size > protection.MaxDiskSize {
			return nil, fmt.Errorf("the disk %.80q has a size of %d bytes", d.Name, d.Size)
		}
		disk := &disk{r: r, about: d, done: s.done}
		if err := disk.readExtents(left); err != nil {
			return nil, fmt.Errorf("the extents of the disk %.80q: %w", d.Name, err)
		}
		left, s.disks = left-len(disk.extents), append(s.disks, disk)
	}
	return s, nil
}

// Committed waits until the sender commits the restore point.
func (r Receiving) Committed() error {
	if err := r.Conn.Read(&sitepb.Commit{}, stall); err != nil {
		return fmt.Errorf("the sender has discarded the restore point: %w", err)
	}
	return nil
}

// snapshot implements protection.Snapshot.
type snapshot struct {
	moment protection.Moment
	disks  []protection.Disk
	done   chan struct{}
}

func (s *snapshot) Moment() protection.Moment { return s.moment }
func (s *snapshot) Disks() []protection.Disk  { return s.disks }
func (s *snapshot) Close(context.Context, bool) error {
	close(s.done)
	return nil
}

// disk implements protection.Disk.
type disk struct {
	plan
	r     Receiving
	about *sitepb.Disk
	done  <-chan struct{}
	// coming queues the expected chunks in order, each with the local data whose checksums were sent.
	coming chan part
	// arrived is the unread rest of the last chunk.
	arrived part
}

type part struct {
	protection.Extent
	data []byte
}

func (d *disk) Name() string { return d.about.Name }
func (d *disk) Size() int64  { return d.about.Size }

func (d *disk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return d.extents, d.changed, nil
}

func (d *disk) readExtents(most int) error {
	at, blocks := uint64(0), uint64(blocksIn(d.Size()))
	for more := true; more; {
		list := &sitepb.Extents{}
		if err := d.r.Conn.Read(list, stall); err != nil {
			return err
		}
		if more, d.changed = list.More, list.Changed; len(list.Blocks)%2 != 0 || more && len(list.Blocks) == 0 {
			return errors.New("the list is incomplete")
		}
		for pair := range slices.Chunk(list.Blocks, 2) {
			gap, length := pair[0], pair[1]
			if gap > blocks-at || length == 0 || length > blocks-at-gap || gap == 0 && at > 0 || len(d.extents) >= most {
				return errors.New("they are adjacent, extend beyond the end of the disk, or are too many")
			}
			from := int64(at+gap) * blockSize
			at += gap + length
			d.extents = append(d.extents, protection.Extent{Offset: from, Length: min(d.Size(), int64(at)*blockSize) - from})
		}
	}
	return nil
}

// announce sends the checksums of the local data for each chunk, a few chunks ahead of the received data.
func (d *disk) announce() {
	defer close(d.coming)
	var similar io.ReaderAt
	if !d.changed {
		similar = d.r.Similar(d.Name())
	}
	for e := range chunks(d.extents) {
		p, sums := part{Extent: e}, &sitepb.Sums{}
		if similar != nil {
			p.data = make([]byte, e.Length)
			_, _ = similar.ReadAt(p.data, e.Offset) // what cannot be read is sent, unless it is zero
			for block := range slices.Chunk(p.data, blockSize) {
				sum := sha256.Sum256(block)
				sums.Sums = append(sums.Sums, sum[:]...)
			}
		}
		if !d.changed && d.r.Conn.Write(sums) != nil {
			return
		}
		select {
		case d.coming <- p:
		case <-d.done:
			return
		}
	}
}

// next receives the next chunk.
func (d *disk) next(ctx context.Context) (p part, err error) {
	if d.coming == nil {
		d.coming = make(chan part, sumsAhead)
		go d.announce()
	}
	select {
	case p = <-d.coming:
	case <-ctx.Done():
		return p, context.Cause(ctx)
	}
	if p.Length == 0 {
		return p, errors.New("the connection has ended")
	}
	chunk := &sitepb.Chunk{}
	if err := d.r.Conn.Read(chunk, stall); err != nil {
		return p, fmt.Errorf("the transfer was cut off: %w", err)
	}
	sent, err := decoder().DecodeAll(chunk.Data, nil)
	if p.data == nil {
		p.data, chunk.Same = make([]byte, p.Length), 0
	}
	for i, block := range slices.Collect(slices.Chunk(p.data, blockSize)) {
		if chunk.Same&(1<<i) != 0 {
			continue
		}
		if len(sent) < len(block) {
			return p, errors.Join(errors.New("a chunk is too short"), err)
		}
		sent = sent[copy(block, sent):]
	}
	if err != nil || len(sent) > 0 {
		return p, errors.Join(errors.New("a chunk is damaged"), err)
	}
	return p, nil
}

func (d *disk) Read(ctx context.Context, b []byte, offset int64) (err error) {
	for len(b) > 0 {
		if len(d.arrived.data) == 0 {
			if d.arrived, err = d.next(ctx); err != nil {
				return err
			}
		}
		if d.arrived.Offset != offset {
			return fmt.Errorf("reading at offset %d, but the data that arrives is at offset %d", offset, d.arrived.Offset)
		}
		n := copy(b, d.arrived.data)
		b = b[n:]
		offset = offset + int64(n)
		d.arrived.data = d.arrived.data[n:]
		d.arrived.Offset = d.arrived.Offset + int64(n)
	}
	return nil
}
