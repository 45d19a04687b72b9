package coordinator

import (
	"context"
	"fmt"
	"math"
	"syscall"
	"time"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/csv/volume"
	"quorate/host/disk"
)

const (
	// maxWindow is the maximum number of blocks in one Map request.
	maxWindow = 1 << 20
	// lookAhead is the number of blocks beyond the requested range that a Map response describes.
	lookAhead = 4096
	// maxFileBlocks is the length of the longest file, in blocks.
	maxFileBlocks = volume.MaxLargeFileSize / volume.BlockSize
	// zeroTimeout is the timeout for writing zeros or labels to the LUN.
	zeroTimeout = 30 * time.Second
)

// Mode bits of fallocate(2).
const (
	fallocKeepSize  = 0x01
	fallocPunchHole = 0x02
	fallocZeroRange = 0x10
	// growOnly is a private mode bit: extend the file without allocating space.
	growOnly = 1 << 16
)

func (r *request) mapBlocks(m *csvpb.Map) (*csvpb.Response, error) {
	if m.To <= m.From || m.To-m.From > maxWindow {
		return nil, fmt.Errorf("map blocks %d to %d of inode %d: %w", m.From, m.To, m.Ino, syscall.EINVAL)
	}
	grant := csv.Shared
	var err error
	if m.Write {
		grant = csv.Exclusive
		err = r.awaitExclusive(func() []uint64 { return []uint64{m.Ino} })
	} else {
		err = r.awaitShared(func() uint64 { return m.Ino })
	}
	if err != nil {
		return nil, err
	}
	i, err := r.v.Stat(m.Ino)
	if err != nil {
		return nil, err
	}
	if m.Write && r.hasHoles(m) {
		if err := r.admitFileSize(m.Ino, int64(min(m.To, maxFileBlocks+1))*volume.BlockSize); err != nil {
			return nil, err
		}
		i, err = r.v.Allocate(m.Ino, m.From, m.To, true)
		r.noteProvisionalLocked(m.Ino, m.From, m.To)
		r.changedLocked()
		if err != nil && r.hasHoles(m) { // without holes, there was enough space for this write
			return nil, err
		}
	}
	es, err := r.v.Map(m.Ino, m.From, min(m.To+lookAhead, maxFileBlocks))
	if err != nil {
		return nil, err
	}
	if last := &es[len(es)-1]; last.Hole() { // report the whole hole, so that a search for data needs only one request per hole
		last.N = uint32(min(r.v.HoleEnd(m.Ino, last.File)-last.File, math.MaxUint32))
	}
	resp := r.withLease(i, grant)
	resp.Extents = extentsTo(es)
	return resp, nil
}

func (r *request) hasHoles(m *csvpb.Map) bool {
	es, err := r.v.Map(m.Ino, m.From, m.To)
	for _, e := range es {
		if e.Hole() {
			return true
		}
	}
	return err != nil
}

// commitWrite never blocks: the client has the exclusive lease, and other requests may be waiting for this
// one to finish.
func (r *request) commitWrite(m *csvpb.Commit) (*csvpb.Response, error) {
	if r.stopping || r.s.gone {
		return nil, errNoResponse
	}
	if r.s.cancelled[r.id] { // sent by a process that has exited; its successor knows about the write
		return nil, fmt.Errorf("request %d was cancelled: %w", r.id, syscall.EINTR)
	}
	if r.key&byOrigin != 0 { // an append, which must not be executed twice
		if resp, ok := r.storedResponse(); ok {
			return resp, nil
		}
	}
	if r.leases.Mode(r.s.node, m.Ino) != csv.Exclusive {
		return nil, fmt.Errorf("inode %d: the exclusive lease was lost: %w", m.Ino, syscall.ESTALE)
	}
	es := make([]volume.Extent, 0, len(m.Written))
	for _, e := range m.Written {
		es = append(es, volume.Extent{File: e.File, N: e.N, Phys: e.Phys, Written: true})
	}
	i, err := r.v.Commit(m.Ino, es, m.Size, m.Mtime)
	if err != nil {
		return nil, err
	}
	if r.key&byOrigin != 0 {
		r.v.Record(r.s.incarnation, r.key, i.Ino)
		r.s.trackOrigin(r.Coordinator, r.key)
	}
	r.changedLocked()
	resp := r.withLease(i, csv.Exclusive)
	resp.Extents = extentsTo(es)
	return resp, nil
}

func (r *request) setAttr(m *csvpb.SetAttr) (*csvpb.Response, error) {
	var err error
	if m.Size != nil {
		err = r.awaitNoLeases(m.Ino)
	} else {
		err = r.awaitExclusive(func() []uint64 { return []uint64{m.Ino} })
	}
	if err != nil {
		return nil, err
	}
	if resp, ok := r.storedResponse(); ok {
		return resp, nil
	}
	now := r.now()
	if m.Size != nil {
		if err := r.resize(m.Ino, *m.Size, now); err != nil {
			return nil, err
		}
	}
	i, err := r.v.SetAttr(m.Ino, volume.Change{Mode: m.Mode, UID: m.Uid, GID: m.Gid, Atime: m.Atime, Mtime: m.Mtime}, now)
	if err != nil {
		return nil, err
	}
	return r.recordResult(i, csv.Exclusive), nil
}

// resize sets the size of a file on which no node has a lease.
func (r *request) resize(ino uint64, size, now int64) error {
	i, err := r.v.Stat(ino)
	if err != nil {
		return err
	}
	if size < 0 {
		return fmt.Errorf("resize inode %d to %d bytes: %w", ino, size, syscall.EFBIG)
	}
	if err := r.admitFileSize(ino, size); err != nil {
		return err
	}
	defer r.changedLocked()
	if size > i.Size {
		if err := r.zero(ino, i.Size, min(size, int64(volume.Blocks(i.Size))*volume.BlockSize)); err != nil {
			return err
		}
		_, err = r.v.Grow(ino, size, now)
		return err
	}
	for done := false; !done; {
		if _, done, err = r.v.Shrink(ino, size, now); err != nil {
			return err
		}
	}
	return nil
}

func (r *request) allocate(m *csvpb.Allocate) (*csvpb.Response, error) {
	if m.Off < 0 || m.Len <= 0 || m.Off > volume.MaxLargeFileSize-m.Len {
		return nil, fmt.Errorf("fallocate %d bytes at %d: %w", m.Len, m.Off, syscall.EFBIG)
	}
	if err := r.awaitNoLeases(m.Ino); err != nil {
		return nil, err
	}
	if resp, ok := r.storedResponse(); ok {
		return resp, nil
	}
	defer r.changedLocked()
	now, end := r.now(), m.Off+m.Len
	if m.Mode&fallocPunchHole == 0 {
		if err := r.admitFileSize(m.Ino, end); err != nil {
			return nil, err
		}
	}
	var err error
	switch m.Mode {
	case growOnly:
	case 0, fallocKeepSize:
		_, err = r.v.Allocate(m.Ino, uint64(m.Off/volume.BlockSize), volume.Blocks(end), false)
	case fallocPunchHole | fallocKeepSize:
		err = r.punch(m.Ino, m.Off, end, false, now)
	case fallocZeroRange, fallocZeroRange | fallocKeepSize:
		if err = r.punch(m.Ino, m.Off, end, true, now); err == nil {
			_, err = r.v.Allocate(m.Ino, uint64(m.Off/volume.BlockSize), volume.Blocks(end), false)
		}
	default:
		err = fmt.Errorf("fallocate with mode %#x: %w", m.Mode, syscall.EOPNOTSUPP)
	}
	if err != nil {
		return nil, err
	}
	i, err := r.v.Stat(m.Ino)
	if err == nil && m.Mode&fallocKeepSize == 0 && end > i.Size {
		if err = r.resize(m.Ino, end, now); err == nil {
			i, err = r.v.Stat(m.Ino)
		}
	}
	if err != nil {
		return nil, err
	}
	return r.recordResult(i, csv.Exclusive), nil
}

// punch makes [off, end) read as zeros: whole blocks become holes, edges are overwritten.
func (r *request) punch(ino uint64, off, end int64, keep bool, now int64) error {
	from, to := volume.Blocks(off), uint64(end/volume.BlockSize)
	edge := int64(from) * volume.BlockSize
	if err := r.zero(ino, off, min(end, edge)); err != nil {
		return err
	}
	if tail := int64(to) * volume.BlockSize; tail >= edge {
		if err := r.zero(ino, tail, end); err != nil {
			return err
		}
	}
	for done := false; !done; {
		var err error
		if _, done, err = r.v.Punch(ino, from, to, keep, now); err != nil {
			return err
		}
	}
	return nil
}

// zero overwrites [off, end) with zeros, if that range was written. The range must be within one block of a
// file on which no node has a lease.
func (r *request) zero(ino uint64, off, end int64) error {
	if off >= end {
		return nil
	}
	block := uint64(off / volume.BlockSize)
	es, err := r.v.Map(ino, block, block+1)
	if err != nil || !es[0].Written {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), zeroTimeout)
	defer cancel()
	dev, at := r.o.Device, int64(es[0].Phys)*volume.BlockSize
	b := make([]byte, volume.BlockSize)
	if err := dev.ReadAt(ctx, b, at); err != nil {
		return r.handleDeviceError(fmt.Errorf("zero the edge of inode %d: %w", ino, err))
	}
	base := int64(block) * volume.BlockSize
	clear(b[off-base : end-base])
	if err := dev.WriteAt(ctx, b, at); err != nil {
		return r.handleDeviceError(fmt.Errorf("zero the edge of inode %d: %w", ino, err))
	}
	return nil
}

// handleDeviceError returns EIO if the LUN reported an error. If the LUN did not respond, it stops the
// coordinator, because the write could still take effect later and overwrite new data. It also stops the
// coordinator if this node was fenced. The client then resends the request to the next coordinator, which
// starts after a LUN reset.
func (r *request) handleDeviceError(err error) error {
	if !disk.Uncertain(err) && !isFenced(err) {
		return fmt.Errorf("%w: %w", err, syscall.EIO)
	}
	r.failLocked(err)
	return errNoResponse
}

func (r *request) statFS() (*csvpb.Response, error) {
	if err := r.awaitFreeing(freeingWaitForStatFS); err != nil {
		return nil, err
	}
	u := r.v.Usage()
	return &csvpb.Response{Size: u.Size, Free: u.Free}, nil
}
