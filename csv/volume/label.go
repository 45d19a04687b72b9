package volume

import (
	"context"
	"errors"
	"fmt"

	"quorate/host/disk"
)

// Limits of the format.
const (
	// MinSize is the smallest LUN that can be formatted, in bytes.
	MinSize = 16 << 20
	// MaxSize and MaxFileSize are the largest volume and the longest file in version 1 of the format, in bytes.
	// A volume keeps that version, which every release reads, for as long as it stays within them.
	MaxSize     = 16 << 40
	MaxFileSize = 8 << 40
	// MaxLargeSize and MaxLargeFileSize are the same limits in version 2 (Label.Large).
	MaxLargeSize     = 64 << 40
	MaxLargeFileSize = 64 << 40

	// maxFileBlocks is the length of the longest file in any version, in blocks.
	maxFileBlocks = MaxLargeFileSize / BlockSize

	version      = 1
	largeVersion = 2
	reserve      = 1 << 20 // at each end of the LUN
	maxJournal   = 64 << 20
	minJournal   = 1 << 20
	journalShare = 64 // the journal is at most 1/64 of the LUN
	maxText      = 255
)

// ErrNotVolume means that a LUN does not contain a volume.
var ErrNotVolume = errors.New("no cluster shared volume on this LUN")

// Label identifies a volume. It is written when the volume is formatted, adopted, extended or upgraded.
type Label struct {
	UUID    UUID
	Name    string
	Cluster string
	// Size and Journal are in bytes.
	Size, Journal int64
	// Created is in nanoseconds since 1970.
	Created int64
	// Large means version 2 of the format, which differs from version 1 only in its limits.
	Large bool
}

// limits returns the largest volume and the longest file in the label's version, in bytes.
func (l Label) limits() (volume, file int64) {
	if l.Large {
		return MaxLargeSize, MaxLargeFileSize
	}
	return MaxSize, MaxFileSize
}

func (l Label) encode() []byte {
	b := putU32(nil, version)
	if l.Large {
		b = putU32(nil, largeVersion)
	}
	b = putString(b, l.Name)
	b = putString(b, l.Cluster)
	b = putU64(b, uint64(l.Size))
	b = putU64(b, uint64(l.Journal))
	b = putU64(b, uint64(l.Created))
	return seal(header{kind: kindLabel, volume: l.UUID}, b)
}

func decodeLabel(buf []byte) (Label, error) {
	h, body, err := unseal(buf)
	if err != nil || h.kind != kindLabel {
		return Label{}, ErrNotVolume
	}
	d := &decoder{b: body}
	v := d.u32()
	if v != version && v != largeVersion {
		return Label{}, fmt.Errorf("the volume's format has version %d, but this program only supports %d and %d: upgrade this node",
			v, version, largeVersion)
	}
	l := Label{UUID: h.volume, Large: v == largeVersion}
	maxSize, _ := l.limits()
	l.Name, l.Cluster = string(d.bytes()), string(d.bytes())
	l.Size = int64(d.u64())
	l.Journal = int64(d.u64())
	l.Created = int64(d.u64())
	if d.err != nil || l.Size < MinSize || l.Size > maxSize || l.Journal < minJournal ||
		l.Journal > maxJournal || l.Journal%metaAlign != 0 || l.Journal > l.Size/2 {
		return Label{}, fmt.Errorf("label: %w", errCorrupt)
	}
	return l, nil
}

// ReadLabel reads the label of the volume on dev. If the first copy is damaged, it falls back to the copy at
// the end of the LUN, and then to the spare copy, which is needed if the LUN has grown. It returns
// ErrNotVolume if there is no label.
func ReadLabel(ctx context.Context, dev disk.Device) (Label, error) {
	buf := make([]byte, metaAlign)
	if err := dev.ReadAt(ctx, buf, 0); err != nil {
		return Label{}, fmt.Errorf("read the label of %s: %w", dev.Info().URL, err)
	}
	l, err := decodeLabel(buf)
	for _, at := range []int64{tailOffset(dev.Info().Size), spareLabel} {
		if !errors.Is(err, ErrNotVolume) && !errors.Is(err, errCorrupt) {
			break
		}
		if err2 := dev.ReadAt(ctx, buf, at); err2 != nil {
			return Label{}, fmt.Errorf("read the label of %s at byte %d: %w", dev.Info().URL, at, err2)
		}
		l, err = decodeLabel(buf)
	}
	if err != nil {
		return Label{}, err
	}
	size := dev.Info().Size
	if l.Size > size { // another node may have extended the volume to a grown LUN
		info, err := disk.Rescan(ctx, dev)
		if err != nil {
			return Label{}, fmt.Errorf("read the size of %s: %w", dev.Info().URL, err)
		}
		size = info.Size
	}
	if l.Size > size {
		return Label{}, fmt.Errorf("volume %q has %d bytes, but the LUN %s only %d: attach the complete LUN",
			l.Name, l.Size, dev.Info().URL, size)
	}
	return l, nil
}

// spareLabel is the offset of the third copy of the label, which does not depend on the LUN's size.
const spareLabel = 3 * BlockSize

// labelOffsets returns the offsets of the label's copies, in write order. The copy at offset 0 is
// authoritative, so it is written last.
func (l Label) labelOffsets() [3]int64 { return [3]int64{tailOffset(l.Size), spareLabel, 0} }

// tailOffset is where the copies at the end of a LUN begin.
func tailOffset(size int64) int64 { return size/BlockSize*BlockSize - reserve }

// rootOffsets returns the offsets of the two copies of root slot n (0 or 1).
func (l Label) rootOffsets(n uint64) [2]int64 {
	at := int64(n+1) * BlockSize
	return [2]int64{at, tailOffset(l.Size) + at}
}
