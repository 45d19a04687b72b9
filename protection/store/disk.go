package store

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"quorate/protection"
	"quorate/protection/store/qcow2"
)

// disk is an open disk of a restore point. It verifies each block that it reads.
type disk struct {
	protection.PointDisk
	point  string
	key    []byte
	sums   sums
	layers []layer // the newest first

	mu struct {
		sync.Mutex
		maps map[int64]func() (*blockMap, error) // each loads its map once
	}
}

// cachedMaps is how many blockMaps a disk keeps, of 400 KiB each.
const cachedMaps = 32

// blockMap holds the locations and expected checksums of a window's blocks. It is nil if all blocks are zero
// as expected.
type blockMap struct {
	sums    *window
	entries [windowBlocks]qcow2.Entry
	layers  [windowBlocks]uint16
}

func (d *disk) loadMap(n int64) (*blockMap, error) {
	w, err := d.sums.window(n)
	if err != nil {
		return nil, err
	}
	var m *blockMap
	if w != nil {
		m = &blockMap{sums: w}
	}
	for at, l := range d.layers {
		table, err := l.Table(n)
		if err != nil {
			return nil, l.explain(err)
		}
		if m == nil && table != nil {
			m = new(blockMap)
		}
		for i, e := range table {
			if m.entries[i] == qcow2.Absent {
				m.entries[i], m.layers[i] = e, uint16(at)
			}
		}
	}
	return m, nil
}

// readBlock fills b, unless the block is zero.
func (d *disk) readBlock(m *blockMap, block int64, b []byte) (zero bool, err error) {
	if m == nil {
		return true, nil
	}
	got := zeroSum
	e := m.entries[block%windowBlocks]
	l := d.layers[m.layers[block%windowBlocks]]
	if e.HasData() {
		if err := l.Read(b, e); err != nil {
			return false, l.explain(err)
		}
		got = sumOf(d.key, b)
	}
	if got != m.sums.of(block) {
		return false, fmt.Errorf("%w: %s: the block at byte %d of the disk %s does not match its checksum (in %s)",
			ErrDamaged, d.point, block*blockSize, d.Name, l.name)
	}
	return got == zeroSum, nil
}

// each reads the whole disk, and passes on the blocks that are not zero, in ascending order.
func (d *disk) each(j *job, take func(offset int64, data []byte) error) error {
	b := make([]byte, blockSize)
	for n := range windows(d.Size) {
		m, err := d.loadMap(n)
		if err != nil {
			return err
		}
		for block := n * windowBlocks; m != nil && block < min((n+1)*windowBlocks, blocksIn(d.Size)); block++ {
			zero, err := d.readBlock(m, block, b)
			if err != nil {
				return err
			}
			if zero {
				continue
			}
			data := b[:min(blockSize, d.Size-block*blockSize)]
			if err := errors.Join(take(block*blockSize, data), j.throttle(blockSize), j.step()); err != nil {
				return err
			}
			j.count(protection.Progress{Done: int64(len(data))})
		}
	}
	return nil
}

// cachedMap loads a map without the lock, so that reads in other windows do not wait for the target.
func (d *disk) cachedMap(n int64) (*blockMap, error) {
	d.mu.Lock()
	load := d.mu.maps[n]
	if load == nil {
		if d.mu.maps == nil || len(d.mu.maps) >= cachedMaps {
			d.mu.maps = map[int64]func() (*blockMap, error){}
		}
		load = sync.OnceValues(func() (*blockMap, error) { return d.loadMap(n) })
		d.mu.maps[n] = load
	}
	d.mu.Unlock()
	m, err := load()
	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.mu.maps, n)
	}
	return m, err
}

// ReadAt implements io.ReaderAt.
func (d *disk) ReadAt(b []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, fmt.Errorf("cannot read at the negative offset %d", offset)
	}
	buffer := make([]byte, blockSize)
	for n < len(b) {
		at := offset + int64(n)
		if at >= d.Size {
			return n, io.EOF
		}
		block := at / blockSize
		m, err := d.cachedMap(block / windowBlocks)
		if err != nil {
			return n, err
		}
		if zero, err := d.readBlock(m, block, buffer); err != nil {
			return n, err
		} else if zero {
			clear(buffer)
		}
		n += copy(b[n:], buffer[at%blockSize:min(blockSize, d.Size-block*blockSize)])
	}
	return n, nil
}
