package sitelink

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/time/rate"

	pb "quorate/cluster/clusterpb"
	"quorate/node/link/sitelink/sitepb"
	"quorate/protection"
)

const (
	blockSize = protection.BlockSize
	// chunkSize is how much of a disk one message has at most, in bytes.
	chunkSize = 16 * blockSize
	// extentsAtOnce is how many extents one message has at most.
	extentsAtOnce = 50_000
	// closeTimeout is how long a snapshot may take to end.
	closeTimeout = time.Minute
)

// The fastest level compresses faster than most lines carry. Both may be used by several goroutines.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(chunkSize)) // the options are valid
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(chunkSize)) // the options are valid
		return d
	})
)

// limiters holds the bandwidth limiter of each peer, by ID. All transfers of this process share it.
var limiters sync.Map

// limiterOf returns the bandwidth limiter of a peer, or nil.
func limiterOf(p *pb.Peer) *rate.Limiter {
	if p.Bandwidth == 0 {
		return nil
	}
	l, _ := limiters.LoadOrStore(p.Id, rate.NewLimiter(rate.Limit(p.Bandwidth), maxMessage))
	l.(*rate.Limiter).SetLimit(rate.Limit(p.Bandwidth))
	return l.(*rate.Limiter)
}

// chunks divides extents into the parts that are sent at once.
func chunks(extents []protection.Extent) iter.Seq[protection.Extent] {
	return func(yield func(protection.Extent) bool) {
		for _, e := range extents {
			for at := e.Offset; at < e.End(); at += chunkSize {
				if !yield(protection.Extent{Offset: at, Length: min(chunkSize, e.End()-at)}) {
					return
				}
			}
		}
	}
}

// Sending is the transfer of a restore point to a peer.
type Sending struct {
	Peer  *pb.Peer
	Offer *sitepb.Offer
	// Confirm is called after all data was sent. An error discards the restore point.
	Confirm func(context.Context) error
	// Progress is called for each chunk. Written is the number of bytes transmitted.
	Progress func(protection.Progress)
}

// Send takes a snapshot when the peer is ready, sends the data that the peer lacks, and returns the stored
// restore point. Stored is the number of bytes transmitted. The snapshot is closed before Send returns.
func (s Sending) Send(ctx context.Context, source protection.Source) (*pb.BackupPoint, error) {
	c, err := Dial(ctx, s.Peer)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return s.send(ctx, c, source)
}

func (s Sending) send(ctx context.Context, c *Conn, source protection.Source) (point *pb.BackupPoint, err error) {
	if err := c.Write(&sitepb.Request{Subject: &sitepb.Request_Offer{Offer: s.Offer}}); err != nil {
		return nil, err
	}
	first, err := c.answer(s.Peer.Name, 0) // the peer may be merging old restore points of this VM
	if err != nil {
		return nil, err
	}
	snapshot, err := source(ctx, protection.Base{Mark: first.Base.GetMark(), Sizes: first.Base.GetSizes()})
	if err != nil {
		return nil, err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_ = snapshot.Close(closing, err == nil) // the caller removes what is left
	}()
	t := &sender{Sending: s, c: c, limit: limiterOf(s.Peer)}
	if err := t.sendAll(ctx, snapshot); err != nil {
		return nil, err
	}
	last, err := c.answer(s.Peer.Name, stall)
	if err != nil {
		return nil, err
	}
	m := snapshot.Moment()
	return &pb.BackupPoint{
		Id: s.Offer.Point, AtMs: m.Time.UnixMilli(), Stored: t.progress.Written, Full: last.Point.GetFull(), Note: m.Warning,
	}, nil
}

// sender is a Sending in progress.
type sender struct {
	Sending
	c        *Conn
	limit    *rate.Limiter
	progress protection.Progress
}

func (t *sender) sendAll(ctx context.Context, snapshot protection.Snapshot) error {
	m, disks := snapshot.Moment(), snapshot.Disks()
	moment := &sitepb.Moment{AtMs: m.Time.UnixMilli(), Consistency: string(m.Consistency), Warning: m.Warning, Mark: m.Mark, Files: m.Files}
	for _, d := range disks {
		moment.Disks = append(moment.Disks, &sitepb.Disk{Name: d.Name(), Size: d.Size()})
	}
	if err := t.c.Write(moment); err != nil {
		return t.explainConnError(err)
	}
	plans := make([]plan, len(disks))
	for i, d := range disks {
		var err error
		if plans[i], err = t.plan(ctx, d); err != nil {
			return err
		}
	}
	for i, d := range disks {
		if err := t.disk(ctx, d, plans[i]); err != nil {
			return err
		}
	}
	if err := t.Confirm(ctx); err != nil {
		return err
	}
	return t.explainConnError(t.c.Write(&sitepb.Commit{}))
}

// explainConnError explains an error of the connection.
func (t *sender) explainConnError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s has ended the transfer, or the link is down (its `clusterctl replica list` may say why): %w", t.Peer.Name, err)
}

// plan lists the extents of a disk to send, rounded to whole blocks.
type plan struct {
	extents []protection.Extent
	changed bool
}

func (t *sender) plan(ctx context.Context, d protection.Disk) (p plan, err error) {
	extents, changed, err := d.Extents(ctx)
	if err != nil {
		return p, err
	}
	p.changed = changed
	for _, e := range extents {
		from, to := e.Offset/blockSize*blockSize, min(d.Size(), blocksIn(e.End())*blockSize)
		p.extents = protection.AppendExtent(p.extents, protection.Extent{Offset: from, Length: to - from})
	}
	list, last := &sitepb.Extents{Changed: changed}, int64(0)
	for _, e := range p.extents {
		if len(list.Blocks) == 2*extentsAtOnce {
			list.More = true
			if err := t.c.Write(list); err != nil {
				return p, t.explainConnError(err)
			}
			list = &sitepb.Extents{Changed: changed}
		}
		list.Blocks = append(list.Blocks, uint64((e.Offset-last)/blockSize), uint64(blocksIn(e.Length)))
		last, t.progress.Total = e.End(), t.progress.Total+e.Length
	}
	return p, t.explainConnError(t.c.Write(list))
}

func blocksIn(bytes int64) int64 { return (bytes + blockSize - 1) / blockSize }

func (t *sender) disk(ctx context.Context, d protection.Disk, p plan) error {
	buf, differ := make([]byte, chunkSize), make([]byte, 0, chunkSize)
	for e := range chunks(p.extents) {
		theirs := &sitepb.Sums{}
		if !p.changed {
			if err := t.c.Read(theirs, stall); err != nil {
				return t.explainConnError(err)
			}
		}
		if err := d.Read(ctx, buf[:e.Length], e.Offset); err != nil {
			return err
		}
		chunk, sums := &sitepb.Chunk{}, theirs.Sums
		differ = differ[:0]
		for i, block := range slices.Collect(slices.Chunk(buf[:e.Length], blockSize)) {
			if len(sums) >= (i+1)*sha256.Size {
				if sum := sha256.Sum256(block); bytes.Equal(sum[:], sums[i*sha256.Size:][:sha256.Size]) {
					chunk.Same |= 1 << i
					continue
				}
			}
			differ = append(differ, block...)
		}
		chunk.Data = encoder().EncodeAll(differ, nil)
		if t.limit != nil {
			if err := t.limit.WaitN(ctx, len(chunk.Data)); err != nil {
				return errors.Join(context.Cause(ctx), err)
			}
		}
		if err := t.c.Write(chunk); err != nil {
			return t.explainConnError(err)
		}
		t.progress.Done, t.progress.Written = t.progress.Done+e.Length, t.progress.Written+int64(len(chunk.Data))
		t.Progress(t.progress)
	}
	return nil
}
