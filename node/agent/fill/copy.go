package fill

import (
	"bytes"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/files/sparse"
	"quorate/internal/catalog"
	"quorate/protection"
)

const (
	// chunkSize is how many bytes are copied at once, and so the most that a read of the guest waits for.
	chunkSize = 1 << 20
	// commitInterval is how often the copy is made durable and its position is committed. A crash repeats that much of it.
	commitInterval = 2 * time.Second
	// maxYield is how long the guest's reads may delay each chunk, so that a busy guest cannot prevent the copy.
	maxYield = 50 * time.Millisecond
)

// errVolume marks an error of the VM's own files.
var errVolume = catalog.VolumeUnwritable.Err()

// disk is the incomplete file of a disk.
type disk struct {
	path, name string // in the VM's settings, and in the source; a disk that the source lacks is complete
	size       int64
	// start is the position of its first byte. Positions count through all disks of the VM.
	start int64
	file  *os.File
	// thin means that reading zeros takes no bandwidth. QEMU cannot map the holes of some formats, such as VHDX.
	thin bool
}

// failedRead is a read of the guest that the source could not serve.
type failedRead struct {
	disk           disk
	offset, length int64
}

// copier copies the disks in ascending order, and serves the guest's reads meanwhile.
type copier struct {
	disks     []disk
	source    *source
	bandwidth int64 // bytes per second; 0: no limit
	// commit records progress that is durable.
	commit func(*pb.FillProgress) error

	// position is where the files end to be complete.
	position   atomic.Int64
	guestReads atomic.Int32
	failed     atomic.Pointer[failedRead]

	// The copy's goroutine owns these.
	progress  *pb.FillProgress // as last committed
	committed time.Time
	due       time.Time // when the bandwidth allows the next chunk
}

// images returns the disks as the guest must see them.
func (c *copier) images(ctx context.Context) (all []protection.Image) {
	for _, d := range c.disks {
		all = append(all, protection.Image{
			Name: d.path, Size: d.size, Data: []protection.Extent{{Length: d.size}},
			Content: readerFunc(func(b []byte, offset int64) (int, error) { return c.readForGuest(ctx, d, b, offset) }),
		})
	}
	return all
}

type readerFunc func(b []byte, offset int64) (int, error)

// ReadAt implements io.ReaderAt.
func (f readerFunc) ReadAt(b []byte, offset int64) (int, error) { return f(b, offset) }

func (c *copier) readForGuest(ctx context.Context, d disk, b []byte, offset int64) (int, error) {
	length := int64(len(b))
	if d.name == "" || d.start+offset+length <= c.position.Load() {
		return d.file.ReadAt(b, offset)
	}
	c.guestReads.Add(1)
	defer c.guestReads.Add(-1)
	n, err := c.source.readCached(ctx, d.name, d.size, b, offset)
	if err != nil {
		c.failed.Store(&failedRead{d, offset, length})
	}
	return n, err
}

// run copies the rest of the disks, and commits that they are complete.
func (c *copier) run(ctx context.Context) (err error) {
	extents, total := make([][]protection.Extent, len(c.disks)), int64(0)
	for i, d := range c.disks {
		if d.name == "" {
			continue
		}
		if extents[i], err = c.source.extents(ctx, d.name, d.size); err != nil {
			return err
		}
		for _, e := range extents[i] {
			total += min(e.End(), d.size) - e.Offset
		}
	}
	done, end := int64(0), int64(0)
	for i, d := range c.disks {
		for _, e := range extents[i] {
			for offset := e.Offset; offset < min(e.End(), d.size); offset += chunkSize {
				length := min(chunkSize, e.End()-offset, d.size-offset)
				done += length
				if d.start+offset+length <= c.position.Load() {
					continue
				}
				if err := c.copyChunk(ctx, d, offset, length); err != nil {
					return err
				}
				if c.progress.GetFault() == "" && time.Since(c.committed) < commitInterval {
					continue
				}
				// Without quorum the copy continues, and a later commit includes this one.
				if err := c.syncAndCommit(&pb.FillProgress{Done: done, Total: total}); errors.Is(err, errVolume) {
					return err
				}
			}
		}
		end = d.start + d.size
	}
	if err := c.source.confirm(ctx, c.disks); err != nil {
		return err
	}
	c.position.Store(end)
	return c.syncAndCommit(&pb.FillProgress{Done: total, Total: total, Complete: true})
}

func (c *copier) copyChunk(ctx context.Context, d disk, offset, length int64) error {
	if err := c.awaitTurn(ctx, length); err != nil {
		return err
	}
	// The copy shares the guest's fault until that read works, so that the VM's status has the reason.
	if failed := c.failed.Load(); failed != nil {
		if _, err := c.source.readCached(ctx, failed.disk.name, failed.disk.size, make([]byte, failed.length), failed.offset); err != nil {
			return err
		}
		c.failed.CompareAndSwap(failed, nil)
	}
	data, err := c.source.read(ctx, d.name, offset, length)
	if err != nil {
		return err
	}
	if d.thin && isZero(data) {
		c.due = time.Time{}
	}
	if err := sparse.WriteAt(d.file, data, offset); err != nil {
		return catalog.WithCause.Err(errVolume, err)
	}
	c.position.Store(d.start + offset + length)
	return nil
}

func isZero(data []byte) bool { return bytes.Count(data, []byte{0}) == len(data) }

// awaitTurn waits for the bandwidth limit, and then for the guest's reads.
func (c *copier) awaitTurn(ctx context.Context, length int64) error {
	if c.bandwidth > 0 {
		if err := sleep(ctx, time.Until(c.due)); err != nil {
			return err
		}
		c.due = time.Now().Add(time.Duration(float64(length) / float64(c.bandwidth) * float64(time.Second)))
	}
	for until := time.Now().Add(maxYield); c.guestReads.Load() > 0 && time.Now().Before(until); {
		if err := sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (c *copier) syncAndCommit(p *pb.FillProgress) error {
	p.Position = c.position.Load()
	for _, d := range c.disks {
		if err := d.file.Sync(); err != nil {
			return catalog.WithCause.Err(errVolume, err)
		}
	}
	err := c.commit(p)
	c.committed = time.Now()
	if err == nil {
		c.progress = p
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
