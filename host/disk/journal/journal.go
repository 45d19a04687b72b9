// Package journal is a log of records on a device: each record is appended completely or not at
// all, and is durable when Append returns. The same code stores raft's log on a node's own disk and
// on the witness LUN.
//
// The region has two areas and two headers. One area is active: it begins with a snapshot, followed
// by records. Compact writes a new snapshot to the other area, makes it durable, and only then
// activates it by writing the older of the two headers. So there is always one complete snapshot.
//
// cluster/consensus and quorum/witness call it. It keeps no records in memory, does not interpret
// them, and starts no goroutine: it has one user at a time.
//
// Caveats: after any failed write the state of the device is unknown, and the journal is permanently
// broken: open it again, after making sure that no earlier write is still in progress.
package journal

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"

	"quorate/host/disk"
	"quorate/internal/mutant"
)

// Sizes, in bytes.
const (
	// blockSize is the unit of writing. Every record starts a new block, so that an append never touches a
	// block that is already durable.
	blockSize = 4096
	// MaxRecord bounds one record.
	MaxRecord = 8 << 20
	// MinSize is the smallest region.
	MinSize = 1 << 20

	headerCount  = 2
	recordHeader = 40
	readChunk    = 1 << 20
	// keptBuffer is the largest record buffer that is kept for reuse.
	keptBuffer = 1 << 20
)

var (
	// ErrFull means that the active area is full: compact first.
	ErrFull = errors.New("the journal is full")
	// ErrBroken means that an earlier write failed and its outcome is unknown.
	ErrBroken = errors.New("the journal is unusable after an earlier failed write")
	// ErrForeign means that the region does not hold this owner's journal.
	ErrForeign = errors.New("it contains no journal of this owner")
	// ErrCorrupt means that durable records are damaged.
	ErrCorrupt = errors.New("the journal is damaged")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Options specify the location and the owner of a journal.
type Options struct {
	// Offset and Size bound the region, in bytes, multiples of 4096.
	Offset, Size int64
	// Owner identifies the journal's owner, in at most 64 bytes. Opening another owner's journal fails with
	// ErrForeign.
	Owner string
}

func (o Options) validate(dev disk.Info) error {
	var errs []error
	if o.Offset%blockSize != 0 || o.Size%blockSize != 0 {
		errs = append(errs, fmt.Errorf("offset %d and size %d must be multiples of %d", o.Offset, o.Size, blockSize))
	}
	if o.Size < MinSize {
		errs = append(errs, fmt.Errorf("size %d is below %d", o.Size, MinSize))
	}
	if o.Offset < 0 || o.Offset+o.Size > dev.Size {
		errs = append(errs, fmt.Errorf("region [%d, %d) exceeds the device %s of %d bytes", o.Offset, o.Offset+o.Size, dev.URL, dev.Size))
	}
	if len(o.Owner) == 0 || len(o.Owner) > ownerSize {
		errs = append(errs, fmt.Errorf("owner has %d bytes, but needs 1 to %d", len(o.Owner), ownerSize))
	}
	if dev.BlockSize <= 0 || blockSize%dev.BlockSize != 0 {
		errs = append(errs, fmt.Errorf("device %s has blocks of %d bytes", dev.URL, dev.BlockSize))
	}
	return errors.Join(errs...)
}

// Contents is the data that a journal held when it was opened.
type Contents struct {
	Snapshot []byte
	Records  [][]byte
}

// Journal is an open journal.
type Journal struct {
	dev   disk.Device
	opt   Options
	seq   uint64 // sequence number of the live header; identifies the area's records
	pos   int64  // next write, relative to the live area
	base  int64  // the end of the data that Compact wrote
	index uint64 // next record's number
	err   error
	// erased is how many bytes of the idle area EraseIdle has overwritten since the last compaction.
	erased int64
	// buf is reused from record to record. An unacknowledged write may still read it, but no append follows a
	// failed write.
	buf []byte
}

// Create writes a new journal with the given snapshot, overwriting any existing data. Records of an earlier
// journal are never mistaken for the new journal's.
func Create(ctx context.Context, dev disk.Device, opt Options, snapshot []byte) (*Journal, error) {
	if err := opt.validate(dev.Info()); err != nil {
		return nil, fmt.Errorf("create journal: %w", err)
	}
	j := &Journal{dev: dev, opt: opt}
	heads := make([]byte, headerCount*blockSize)
	if err := dev.ReadAt(ctx, heads, opt.Offset); err != nil {
		return nil, fmt.Errorf("create journal on %s: %w", dev.Info().URL, err)
	}
	for i := range headerCount {
		if seq, _, ok := decodeHeader(heads[i*blockSize:][:blockSize]); ok {
			j.seq = max(j.seq, seq)
		}
	}
	if err := j.Compact(ctx, snapshot, nil); err != nil {
		return nil, err
	}
	// Erase the other header, which may belong to another owner.
	if err := dev.WriteAt(ctx, make([]byte, blockSize), j.slot(j.seq+1)); err != nil {
		return nil, j.fail("create", err)
	}
	if err := dev.Flush(ctx); err != nil {
		return nil, j.fail("create", err)
	}
	return j, nil
}

// Open reads a journal. It returns ErrForeign if there is no journal of this owner, and ErrCorrupt if durable
// records are damaged. A torn last record, which was never acknowledged, is dropped. Open flushes first, so
// that the returned contents are durable even if an earlier process died between a write and its flush.
func Open(ctx context.Context, dev disk.Device, opt Options) (*Journal, Contents, error) {
	if err := opt.validate(dev.Info()); err != nil {
		return nil, Contents{}, fmt.Errorf("open journal: %w", err)
	}
	j := &Journal{dev: dev, opt: opt}
	if err := dev.Flush(ctx); err != nil {
		return nil, Contents{}, fmt.Errorf("open journal on %s: %w", dev.Info().URL, err)
	}
	heads := make([]byte, headerCount*blockSize)
	if err := dev.ReadAt(ctx, heads, opt.Offset); err != nil {
		return nil, Contents{}, fmt.Errorf("open journal on %s: %w", dev.Info().URL, err)
	}
	for i := range headerCount {
		seq, owner, ok := decodeHeader(heads[i*blockSize:][:blockSize])
		if ok && owner == opt.Owner && seq > j.seq && seq%headerCount == uint64(i) {
			j.seq = seq
		} else if ok && owner != opt.Owner {
			return nil, Contents{}, fmt.Errorf("open journal on %s: %w: it belongs to %q, not to %q", dev.Info().URL, ErrForeign, owner, opt.Owner)
		}
	}
	if j.seq == 0 {
		return nil, Contents{}, fmt.Errorf("open journal on %s: %w", dev.Info().URL, ErrForeign)
	}
	c, err := j.read(ctx)
	if err != nil {
		return nil, Contents{}, fmt.Errorf("open journal on %s: %w", dev.Info().URL, err)
	}
	return j, c, nil
}

// Append adds one record, durably.
func (j *Journal) Append(ctx context.Context, record []byte) error {
	if j.err != nil {
		return j.err
	}
	if len(record) > MaxRecord {
		return fmt.Errorf("append to journal: record of %d bytes, at most %d", len(record), MaxRecord)
	}
	buf := encode(j.buf[:0], record, j.seq, j.index)
	j.buf = buf
	if len(buf) > keptBuffer {
		j.buf = nil
	}
	if j.pos+int64(len(buf)) > j.areaSize() {
		return ErrFull
	}
	if err := j.dev.WriteAt(ctx, buf, j.areaOffset(j.seq)+j.pos); err != nil {
		return j.fail("append to", err)
	}
	if err := j.flush(ctx); err != nil {
		return j.fail("append to", err)
	}
	j.pos += int64(len(buf))
	j.index++
	return nil
}

// nextSeq returns a sequence number for the other area that no earlier journal has used there. It cannot
// simply be seq+1: an interrupted compaction or a journal whose headers were erased may have used that
// number, and their records would be read as current. Steps of up to 2^33 last for 2^31 compactions.
func nextSeq(seq uint64) uint64 { return seq + 1 + headerCount*uint64(rand.Uint32()) }

// Compact replaces everything by a snapshot and the records that follow it.
func (j *Journal) Compact(ctx context.Context, snapshot []byte, keep [][]byte) error {
	if j.err != nil {
		return j.err
	}
	seq := nextSeq(j.seq)
	buf := encode(nil, snapshot, seq, 0)
	for i, r := range keep {
		buf = encode(buf, r, seq, uint64(i+1))
	}
	if int64(len(buf)) > j.areaSize() {
		return fmt.Errorf("compact journal: snapshot and records need %d bytes, but an area has %d: %w", len(buf), j.areaSize(), ErrFull)
	}
	for off := 0; off < len(buf); off += readChunk {
		end := min(off+readChunk, len(buf))
		if err := j.dev.WriteAt(ctx, buf[off:end], j.areaOffset(seq)+int64(off)); err != nil {
			return j.fail("compact", err)
		}
	}
	if !mutant.On("header before area") {
		if err := j.dev.Flush(ctx); err != nil {
			return j.fail("compact", err)
		}
	}
	if err := j.dev.WriteAt(ctx, encodeHeader(seq, j.opt.Owner), j.slot(seq)); err != nil {
		return j.fail("compact", err)
	}
	if err := j.dev.Flush(ctx); err != nil {
		return j.fail("compact", err)
	}
	j.seq = seq
	j.pos = int64(len(buf))
	j.base = int64(len(buf))
	j.index = uint64(len(keep) + 1)
	j.erased = 0
	return nil
}

// erasePiece is how many bytes one call of EraseIdle overwrites.
const erasePiece = 1 << 20

// EraseIdle overwrites the next piece of the idle area with zeros, and reports whether all of it is erased. The next Compact makes
// that durable.
func (j *Journal) EraseIdle(ctx context.Context) (done bool, err error) {
	if j.err != nil || j.IdleErased() {
		return j.err == nil, j.err
	}
	zeros := make([]byte, min(erasePiece, j.areaSize()-j.erased))
	if err := j.dev.WriteAt(ctx, zeros, j.areaOffset(j.seq+1)+j.erased); err != nil {
		return false, j.fail("erase", err)
	}
	j.erased += int64(len(zeros))
	return j.IdleErased(), nil
}

// IdleErased reports whether EraseIdle has overwritten the whole idle area.
func (j *Journal) IdleErased() bool { return j.erased == j.areaSize() }

func (j *Journal) flush(ctx context.Context) error {
	if mutant.On("append without flush") {
		return nil
	}
	return j.dev.Flush(ctx)
}

// Used returns the used fraction, from 0 to 1, of the space after the data that Compact wrote. That data is
// excluded, because compacting again would not free it.
func (j *Journal) Used() float64 {
	return float64(j.pos-j.base) / float64(max(j.areaSize()-j.base, 1))
}

func (j *Journal) fail(what string, err error) error {
	// Do not wrap err: later callers must not mistake the failure for a transient one.
	j.err = fmt.Errorf("%w (%s: %v)", ErrBroken, j.dev.Info().URL, err) //nolint:errorlint // on purpose
	return fmt.Errorf("%s journal on %s: %w", what, j.dev.Info().URL, err)
}

func (j *Journal) areaSize() int64 {
	return (j.opt.Size - headerCount*blockSize) / 2 / blockSize * blockSize
}

// slot returns the offset of an area's header.
func (j *Journal) slot(seq uint64) int64 {
	return j.opt.Offset + int64(seq%headerCount)*blockSize
}

func (j *Journal) areaOffset(seq uint64) int64 {
	return j.opt.Offset + headerCount*blockSize + int64(seq%2)*j.areaSize()
}

// read walks the live area.
func (j *Journal) read(ctx context.Context) (Contents, error) {
	var c Contents
	r := &areaReader{j: j, ctx: ctx}
	for {
		rec, size, ok, err := r.record(j.pos, j.index)
		if err != nil {
			return c, err
		}
		if !ok {
			break
		}
		if j.index == 0 {
			c.Snapshot, j.base = rec, size
		} else {
			c.Records = append(c.Records, rec)
		}
		j.pos += size
		j.index++
	}
	if j.index == 0 {
		return c, fmt.Errorf("%w: the snapshot of area %d cannot be read", ErrCorrupt, j.seq%2)
	}
	// Appends are sequential, so no valid record can follow a torn one.
	for pos := j.pos + blockSize; pos < min(j.pos+MaxRecord+2*blockSize, j.areaSize()); pos += blockSize {
		_, index, _, ok, err := r.header(pos)
		if err != nil {
			return c, err
		}
		if !ok || index <= j.index {
			continue
		}
		if _, _, whole, err := r.record(pos, index); err != nil {
			return c, err
		} else if whole {
			return c, fmt.Errorf("%w: record %d cannot be read, but the later record %d can", ErrCorrupt, j.index, index)
		}
	}
	return c, nil
}
