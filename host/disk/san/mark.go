package san

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"

	"quorate/host/disk"
)

const (
	// markMagic begins the block that the step "mark" writes.
	markMagic = "QRTPROBE"
	// markEdge is how much of the end of a LUN must be empty before "mark" writes there, in bytes.
	markEdge = 1 << 20
	// markSamples is the number of blocks across the LUN that must be empty too. This detects data without a
	// signature, such as a database on a raw disk.
	markSamples = 64
)

// errOtherData means that a read returned different data than another node had written.
var errOtherData = errors.New("the last block does not contain what the former owner wrote")

// markOf fills a block with data that only this key has. Every byte after the key is random, so that a
// block of which only a part was written is recognised.
func markOf(key uint64, blockSize int) []byte {
	b := make([]byte, blockSize)
	n := copy(b, markMagic)
	binary.LittleEndian.PutUint64(b[n:], key)
	_, _ = rand.NewChaCha8(sha256.Sum256(b[:n+8])).Read(b[n+8:]) // never fails
	return b
}

// isMark reports whether a block was written by the "mark" step of any test.
func isMark(b []byte) bool {
	n := len(markMagic)
	return string(b[:n]) == markMagic && bytes.Equal(b, markOf(binary.LittleEndian.Uint64(b[n:]), len(b)))
}

// readEnd reads the end of the LUN, which ends with the last block, and returns it with its offset.
func (p *probe) readEnd(ctx context.Context, n int64) (b []byte, off int64, err error) {
	info := p.lun.Info()
	whole := info.Size / int64(info.BlockSize) * int64(info.BlockSize)
	b = make([]byte, min(n, whole))
	off = whole - int64(len(b))
	_, err = retried(func() (struct{}, error) { return struct{}{}, p.lun.ReadAt(ctx, b, off) })
	return b, off, err
}

// probeMark writes data of this node into the last block, if the end of the LUN is empty but for the
// mark of a test.
func probeMark(ctx context.Context, p *probe, r ProbeRequest) (ProbeResult, error) {
	if r.Key == 0 {
		return ProbeResult{}, errors.New("a mark needs the key of its node")
	}
	return p.overwrite(ctx, markOf(r.Key, p.lun.Info().BlockSize))
}

// probeUnmark makes the last block empty again, if it has the mark of a test.
func probeUnmark(ctx context.Context, p *probe, _ ProbeRequest) (ProbeResult, error) {
	return p.overwrite(ctx, make([]byte, p.lun.Info().BlockSize))
}

func (p *probe) overwrite(ctx context.Context, block []byte) (ProbeResult, error) {
	b, off, err := p.readEnd(ctx, markEdge)
	if err != nil {
		return ProbeResult{}, err
	}
	last := len(b) - len(block)
	blank := empty(b)
	if blank {
		blank, err = p.blank(ctx)
	}
	marked := empty(b[:last]) && isMark(b[last:])
	if err != nil || !blank && !marked {
		return ProbeResult{Spared: err == nil}, err
	}
	_, err = retried(func() (struct{}, error) { return struct{}{}, p.lun.WriteAt(ctx, block, off+int64(last)) })
	return ProbeResult{}, err
}

// blank reports whether sample blocks across the LUN are empty.
func (p *probe) blank(ctx context.Context) (bool, error) {
	info := p.lun.Info()
	b := make([]byte, info.BlockSize)
	blocks := info.Size / int64(info.BlockSize)
	for i := range int64(markSamples) {
		at := i * blocks / markSamples * int64(info.BlockSize)
		if _, err := retried(func() (struct{}, error) { return struct{}{}, p.lun.ReadAt(ctx, b, at) }); err != nil || !empty(b) {
			return false, err
		}
	}
	return true, nil
}

func empty(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// probeCheck compares the last block with the mark of another node, Victim.
func probeCheck(ctx context.Context, p *probe, r ProbeRequest) (ProbeResult, error) {
	b, _, err := p.readEnd(ctx, int64(p.lun.Info().BlockSize))
	if err == nil && !bytes.Equal(b, markOf(r.Victim, len(b))) {
		err = errOtherData
	}
	return ProbeResult{}, err
}

// probeFence is the fence by which the cluster takes a LUN from a node (disk.Fence).
func probeFence(ctx context.Context, p *probe, r ProbeRequest) (ProbeResult, error) {
	_, err := disk.Fence(ctx, p.lun, disk.FenceRequest{Own: disk.Key(r.Key), Victim: disk.Key(r.Victim), Type: disk.Type(r.Type)})
	return ProbeResult{}, err
}

// probeFlush writes the last block back as it was read, and has the target empty its write cache.
func probeFlush(ctx context.Context, p *probe, r ProbeRequest) (ProbeResult, error) {
	if res, err := probeWrite(ctx, p, r); err != nil {
		return res, err
	}
	_, err := retried(func() (struct{}, error) { return struct{}{}, p.lun.Flush(ctx) })
	return ProbeResult{}, err
}

// probeForced writes the last block back as it was read, with FUA.
func probeForced(ctx context.Context, p *probe, _ ProbeRequest) (ProbeResult, error) {
	b, off, err := p.readEnd(ctx, int64(p.lun.Info().BlockSize))
	if err == nil {
		_, err = retried(func() (struct{}, error) { return struct{}{}, disk.WriteForced(ctx, p.lun, b, off) })
	}
	return ProbeResult{}, err
}
