package store

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"

	"quorate/protection"
	"quorate/protection/store/qcow2"
)

// Limits of reading a snapshot.
const (
	// readSize is how much is read at once, in bytes. A guest's write to that part waits meanwhile.
	readSize    = 1 << 20
	chunkBlocks = readSize / blockSize
	// readAhead is how many reads may wait for the target.
	readAhead = 4
)

// copier stores the blocks of a disk that differ from the parent's.
type copier struct {
	job      *job
	plan     diskPlan
	key      []byte
	compress bool
	image    *qcow2.Writer
	sums     *sumsWriter
	loaded   int64 // the index of the current window
	window   *window
	next     int64 // the first block that was not looked at
	// The blocks of the current chunk: their checksums, whether those differ from the parent's, and space to compress them.
	blockSums [chunkBlocks]sum
	changed   [chunkBlocks]bool
	buffers   [chunkBlocks][blockSize + 512]byte
}

// chunk is the data of one read, padded with zeros to whole blocks.
type chunk struct {
	protection.Extent
	data []byte
	err  error
}

func (c *copier) run(image *qcow2.Writer) error {
	c.image = image
	ctx, cancel := context.WithCancel(c.job.ctx)
	defer cancel()
	chunks, free := make(chan chunk, readAhead), make(chan []byte, readAhead)
	for range readAhead {
		free <- make([]byte, readSize)
	}
	go c.read(ctx, free, chunks)
	for {
		c.job.atSource.Store(true)
		next, more := <-chunks
		c.job.atSource.Store(false)
		if err := errors.Join(next.err, c.job.step()); err != nil {
			return err
		}
		if !more {
			return c.skipTo(blocksIn(c.plan.Size))
		}
		if err := c.store(next); err != nil {
			return err
		}
		free <- next.data[:readSize]
	}
}

// read needs a free buffer for each chunk, so sending a chunk never blocks.
func (c *copier) read(ctx context.Context, free <-chan []byte, chunks chan<- chunk) {
	defer close(chunks)
	for _, e := range c.plan.extents {
		for at := e.Offset; at < e.End(); at += readSize {
			next := chunk{Offset: at, Length: min(readSize, e.End()-at)}
			select {
			case <-ctx.Done():
				return
			case next.data = <-free:
			}
			next.data = next.data[:blocksIn(next.Length)*blockSize]
			clear(next.data[next.Length:])
			if next.err = c.job.throttle(next.Length); next.err == nil {
				next.err = c.plan.from.Read(ctx, next.data[:next.Length], at)
			}
			chunks <- next
			if next.err != nil {
				return
			}
		}
	}
}

func (c *copier) store(next chunk) error {
	if err := c.skipTo(next.Offset / blockSize); err != nil {
		return err
	}
	blocks := slices.Collect(slices.Chunk(next.data, blockSize))
	inParallel(len(blocks), func(i int) { c.blockSums[i] = sumOf(c.key, blocks[i]) })
	for i := range blocks {
		known, err := c.knownSum(c.next + int64(i))
		if err != nil {
			return err
		}
		if c.changed[i] = known != c.blockSums[i]; !c.changed[i] || c.blockSums[i] == zeroSum {
			blocks[i] = nil
		}
	}
	inParallel(len(blocks), func(i int) {
		if c.compress && blocks[i] != nil {
			blocks[i] = qcow2.Compress(c.buffers[i][:], blocks[i])
		}
	})
	written := int64(0)
	for i, data := range blocks {
		if c.changed[i] {
			if err := c.put(c.next, c.blockSums[i], data); err != nil {
				return err
			}
		}
		c.next, written = c.next+1, written+int64(len(data))
	}
	c.job.count(protection.Progress{Done: next.Length, Written: written})
	return nil
}

// skipTo passes the blocks that are not read: they are unchanged with a bitmap, and otherwise zero.
func (c *copier) skipTo(block int64) error {
	for c.plan.Method == protection.Compare && c.next < block {
		known, err := c.knownSum(c.next)
		if err == nil && known != zeroSum {
			err = c.put(c.next, zeroSum, nil)
		}
		if err != nil {
			return err
		}
		c.next++
		if c.window == nil {
			c.next = (c.loaded + 1) * windowBlocks
		}
	}
	c.next = block
	return nil
}

// knownSum returns the checksum that a block has in the parent.
func (c *copier) knownSum(block int64) (_ sum, err error) {
	if n := block / windowBlocks; n != c.loaded {
		c.loaded = n
		c.window, err = c.plan.known.window(n)
		c.job.activeNow()
	}
	return c.window.of(block), err
}

func (c *copier) put(block int64, s sum, data []byte) error {
	if err := c.image.Put(block, data); err != nil {
		return err
	}
	return c.sums.put(block, s)
}

// maxWorkers is how many CPUs one job uses for checksums and compression.
const maxWorkers = 4

// inParallel calls do for each index below n. On a server, it leaves at least half of the CPUs to the VMs.
func inParallel(n int, do func(i int)) {
	workers := max(2, min(maxWorkers, runtime.GOMAXPROCS(0)/2))
	share := func(first int) {
		for i := first; i < n; i += workers {
			do(i)
		}
	}
	var others sync.WaitGroup
	for first := 1; first < workers; first++ {
		others.Go(func() { share(first) })
	}
	share(0)
	others.Wait()
}
