package qemuimg

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"

	"quorate/host/files/sparse"
	"quorate/host/image/vhd"
)

// buffersOfCopy is how many pieces of a disk can be between the reader and the writer.
const buffersOfCopy = 4

// diskPiece is data that was read at an offset of a disk.
type diskPiece struct {
	at   int64
	data []byte
}

// newLimiter returns a limit in bytes per second, for steps of up to copyBuffer. 0 means no limit.
func newLimiter(bandwidth int64) *rate.Limiter {
	if bandwidth <= 0 {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(bandwidth), copyBuffer)
}

// copyChain is convert for a disk of Hyper-V. It reads ahead while it writes.
func (s *Source) copyChain(ctx context.Context, to *os.File, copied func(int64)) error {
	data, err := s.chainData(ctx)
	if err != nil {
		return err
	}
	if direct, err := reopen(to, unix.O_RDWR|unix.O_DIRECT); err == nil { // as in convert
		defer direct.Close()
		to = direct
	}
	// Direct writes need aligned memory (O_DIRECT in open(2)).
	memory, err := unix.Mmap(-1, 0, buffersOfCopy*copyBuffer, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer unix.Munmap(memory)                       //nolint:errcheck // it fails only for memory that is not mapped
	pieces := make(chan diskPiece, buffersOfCopy-2) // the reader and the writer each hold another
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(pieces)
		return s.readPieces(ctx, data, memory, pieces)
	})
	var done int64
	group.Go(func() error {
		for p := range pieces {
			if err := cmp.Or(ctx.Err(), sparse.WriteAt(to, p.data, p.at)); err != nil {
				return err
			}
			end := p.at + int64(len(p.data))
			copied(end - done)
			done = end
		}
		return nil
	})
	if err := group.Wait(); err != nil {
		return err
	}
	copied(s.size - done)
	return to.Truncate(s.size)
}

// readPieces sends the data in ascending order and in multiples of DiskBlock. It uses the buffers in memory in turn.
func (s *Source) readPieces(ctx context.Context, data []vhd.Extent, memory []byte, pieces chan<- diskPiece) error {
	limiter := newLimiter(s.bandwidth)
	next := 0
	for _, e := range data {
		end := DiskSize(e.Offset + e.Length)
		for at := e.Offset; at < end; at += copyBuffer {
			buf := memory[next:][:min(copyBuffer, end-at)]
			next = (next + copyBuffer) % len(memory)
			if err := limiter.WaitN(ctx, len(buf)); err != nil {
				return err
			}
			n, err := s.chain.ReadAt(buf, at)
			if err != nil && !errors.Is(err, io.EOF) {
				return unfitIfDamaged(err)
			}
			clear(buf[n:])
			select {
			case pieces <- diskPiece{at, buf}:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}
