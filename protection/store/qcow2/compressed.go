package qcow2

import (
	"fmt"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// The entry of a compressed block ("Cluster mapping", Compressed Clusters Descriptor). This package begins each compressed block
// at a sector, which the format does not demand. So no two blocks share a sector, and at most 128 share a cluster.
const (
	sector         = 512
	compressedFlag = 1 << 62
	// sectorsShift is the position of the number of sectors after the first. The offset is below it.
	sectorsShift = 62 - (clusterBits - 8)
)

func compressedAt(offset, length int64) Entry {
	return Entry(compressedFlag | (length/sector-1)<<sectorsShift | offset)
}

func (e Entry) compressed() bool { return e&compressedFlag != 0 }

// offset and length say where the data of an entry is in the file, in bytes.
func (e Entry) offset() int64 { return int64(e) & (1<<sectorsShift - 1) }

func (e Entry) length() int64 {
	switch {
	case e.compressed():
		return (int64(e&^compressedFlag)>>sectorsShift + 1) * sector
	case e.HasData():
		return Cluster
	}
	return 0
}

// maxCoders limits the memory of the process's encoders and decoders, which is about 2 MiB for each.
const maxCoders = 8

// The options are constant and valid, so neither constructor fails. The store has its own checksums. On the files of
// a Linux system, the default level takes 1.4 times as long, for images that are 5 % smaller.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderCRC(false), zstd.WithWindowSize(Cluster), zstd.WithEncoderLevel(zstd.SpeedFastest),
			zstd.WithEncoderConcurrency(min(maxCoders, runtime.GOMAXPROCS(0))))
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderConcurrency(min(maxCoders, runtime.GOMAXPROCS(0))))
		return d
	})
)

// Compress returns a block as Writer.Put takes it: a zstd frame in buffer, or the block itself if that is not larger. Several
// goroutines may call it at once.
func Compress(buffer, block []byte) []byte {
	frame := encoder().EncodeAll(block, buffer[:0])
	if frame = append(frame, zeros[:-len(frame)&(sector-1)]...); len(frame) >= Cluster {
		return block
	}
	return frame
}

var zeros [Cluster]byte

var sectorBuffers = sync.Pool{New: func() any { return new([Cluster]byte) }}

func (m *Image) readCompressed(b []byte, e Entry) error {
	buffer := sectorBuffers.Get().(*[Cluster]byte)
	defer sectorBuffers.Put(buffer)
	stored, err := m.readStored(buffer[:], e)
	if err != nil {
		return err
	}
	block, err := decoder().DecodeAll(stored[:frameLength(stored)], b[:0:Cluster])
	if err != nil || len(block) != Cluster {
		return fmt.Errorf("%w: the compressed block at byte %d cannot be decompressed", ErrFormat, e.offset())
	}
	copy(b, block) // the decoder may have needed a larger buffer
	return nil
}

// frameLength returns the length of the zstd frame at the beginning of b, or 0 if there is none. The decoder would take the
// padding for a second frame. See RFC 8878, 3.1.1 and 3.1.1.2.
func frameLength(b []byte) int {
	const blockHeader, runLengthBlock, checksum = 3, 1, 4
	var h zstd.Header
	if h.Decode(b) != nil || h.Skippable {
		return 0
	}
	at := h.HeaderSize
	for last := false; !last; {
		if at+blockHeader > len(b) {
			return 0
		}
		fields := int(b[at]) | int(b[at+1])<<8 | int(b[at+2])<<16
		size := fields >> 3
		if fields>>1&3 == runLengthBlock {
			size = 1
		}
		at, last = at+blockHeader+size, fields&1 != 0
	}
	if h.HasCheckSum {
		at += checksum
	}
	if at > len(b) {
		return 0
	}
	return at
}
