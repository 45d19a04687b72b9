package fill

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"quorate/protection"
)

const (
	// blockSize is the unit in which a guest's reads are fetched and cached, in bytes. A restore point reads and verifies that
	// much for even one sector.
	blockSize = protection.BlockSize
	// cachedBlocks limits the cache of a source to 8 MiB. The cache serves the small adjacent reads of firmware and boot loaders.
	// An operating system has its own.
	cachedBlocks = 128
)

type blockKey struct {
	disk   string
	offset int64
}

type cachedBlock struct {
	key  blockKey
	read func() ([]byte, error) // fetches the block once
}

// blockCache holds the blocks that were used last, including those that are being fetched. The zero value is empty.
type blockCache struct {
	mu     sync.Mutex
	blocks []*cachedBlock // the least recently used first
}

// get returns a block, which the caller must not change. Concurrent callers share one call of fetch. Errors are not cached.
func (c *blockCache) get(key blockKey, fetch func() ([]byte, error)) ([]byte, error) {
	block := c.use(key, fetch)
	data, err := block.read()
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.blocks = slices.DeleteFunc(c.blocks, func(b *cachedBlock) bool { return b == block })
	}
	return data, err
}

// use makes a block the most recently used one, and adds it if necessary.
func (c *blockCache) use(key blockKey, fetch func() ([]byte, error)) *cachedBlock {
	c.mu.Lock()
	defer c.mu.Unlock()
	var block *cachedBlock
	if i := slices.IndexFunc(c.blocks, func(b *cachedBlock) bool { return b.key == key }); i >= 0 {
		block = c.blocks[i]
		c.blocks = slices.Delete(c.blocks, i, i+1)
	} else {
		block = &cachedBlock{key, sync.OnceValues(fetch)}
	}
	if len(c.blocks) == cachedBlocks {
		c.blocks = slices.Delete(c.blocks, 0, 1)
	}
	c.blocks = append(c.blocks, block)
	return block
}

func (c *blockCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = nil
}

// readCached fills b from a range within a disk of the given size. It fetches the missing blocks concurrently.
func (s *source) readCached(ctx context.Context, name string, size int64, b []byte, offset int64) (int, error) {
	// The fetches do not get the group's context, because other reads may be waiting for them.
	fetches, failed := errgroup.WithContext(context.Background())
	fetches.SetLimit(guestReadsAtOnce)
	for at := offset / blockSize * blockSize; at < offset+int64(len(b)) && failed.Err() == nil; at += blockSize {
		fetches.Go(func() error {
			if err := context.Cause(failed); err != nil {
				return err
			}
			data, err := s.cache.get(blockKey{name, at}, func() ([]byte, error) { return s.read(ctx, name, at, min(blockSize, size-at)) })
			if err != nil {
				return err
			}
			copy(b[max(0, at-offset):], data[max(0, offset-at):])
			return nil
		})
	}
	if err := fetches.Wait(); err != nil {
		return 0, err
	}
	return len(b), nil
}
