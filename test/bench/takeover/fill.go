package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"syscall"

	"quorate/csv/volume"
	"quorate/host/disk"
	"quorate/host/disk/file"
)

// The volume has files of 62 TiB, with inodes from firstIno on. Their extents alternate on the LUN, and ten
// million of them fill 57 TiB, so that all of the coordinator's bitmap is in use.
const (
	files        = 64
	fileSize     = 62 << 40
	firstIno     = volume.RootIno + 1
	extentBlocks = 96
	maxExtents   = 11_000_000
)

// journalState is how the previous coordinator left the journal.
type journalState string

const (
	emptyJournal journalState = "empty"     // after a planned move
	halfJournal  journalState = "half full" // after a crash just before a checkpoint
	fullJournal  journalState = "full"      // after a crash during a checkpoint that could not keep up
)

var journalStates = []journalState{emptyJournal, halfJournal, fullJournal}

// filledLUN is the LUN's file, which is written directly between the rounds.
type filledLUN struct {
	dev     disk.Device
	extents int
	epoch   uint64
}

// stride returns the distance between the extents of a file, in blocks.
func stride(extents int) uint64 { return fileSize / volume.BlockSize / uint64(extents/files) }

// randomHole returns a block between two of the extents that fill has made.
func randomHole(extents int) uint64 {
	return rand.Uint64N(uint64(extents/files))*stride(extents) + extentBlocks + rand.Uint64N(stride(extents)-extentBlocks)
}

// fill makes the volume. It adds each file's extents in ascending order, which leaves the leaves half full:
// the most blocks that a takeover may have to read for this number of extents.
func fill(ctx context.Context, path string, extents int) (*filledLUN, error) {
	dev, err := file.Open(path, 0)
	if err != nil {
		return nil, err
	}
	if _, err := volume.Format(ctx, dev, volume.FormatOptions{UUID: volume.UUID{7}, Name: "bench", Cluster: "bench", Now: 1}); err != nil {
		return nil, err
	}
	v, err := volume.Open(ctx, dev, 1)
	if err != nil {
		return nil, err
	}
	for n := range files {
		i, err := v.Create(volume.RootIno, fmt.Sprint("disk", n), volume.New{Mode: syscall.S_IFREG | 0o600}, 1)
		if err == nil {
			_, err = v.Grow(i.Ino, fileSize, 1)
		}
		if err != nil {
			return nil, err
		}
	}
	for n := range uint64(extents / files * files) {
		from := n / files * stride(extents)
		_, err := v.Allocate(firstIno+n%files, from, from+extentBlocks, false)
		if err == nil && n%100_000 == 0 {
			err = v.Checkpoint(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return &filledLUN{dev: dev, extents: extents, epoch: 1}, v.Close(ctx)
}

// leave puts the journal into a state. Its records are dense, and change leaves all over the tree, so that
// their replay takes as long as it can.
func (l *filledLUN) leave(ctx context.Context, state journalState) error {
	l.epoch++
	v, err := volume.Open(ctx, l.dev, l.epoch)
	if err != nil {
		return err
	}
	if state == emptyJournal {
		return v.Close(ctx)
	}
	for state == fullJournal || !v.NeedCheckpoint() {
		for range 128 {
			if err := writeBlock(v, firstIno+rand.Uint64N(files), randomHole(l.extents)); err != nil {
				return err
			}
		}
		if v.JournalFull() {
			break
		}
		b := v.Take()
		if err := v.Write(ctx, b); err != nil {
			return err
		}
		v.Done(b)
	}
	return nil
}

// writeBlock changes the metadata as a first write to a block does, and then as its discard does, so that the
// number of extents stays the same in all rounds.
func writeBlock(v *volume.Volume, ino, block uint64) error {
	if _, err := v.Allocate(ino, block, block+1, true); err != nil {
		return err
	}
	es, err := v.Map(ino, block, block+1)
	if err == nil {
		_, err = v.Commit(ino, es, 0, 1)
	}
	if err == nil {
		_, _, err = v.Punch(ino, block, block+1, false, 1)
	}
	return err
}
